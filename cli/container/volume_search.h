// Finds a container's volumes, and the data of brokers and coordinators on them.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/container/container_facts.h"

namespace millrace::cli {

// Mounted directories and files, and the files of Kafka's settings in those directories.
std::set<std::string> find_mounts();

StoredData look_at_directory(const std::string& directory);

struct VolumeSearch {
    std::vector<StoredData> found;
    std::vector<std::string> incomplete;  // volumes that are too large, and unreadable directories
};

// Searches each volume level by level, down to 6 levels and through at most 100,000 entries. It
// follows no symbolic link, and skips the file systems of the system itself.
VolumeSearch search_for_data(const std::set<std::string>& mounts);

}  // namespace millrace::cli
