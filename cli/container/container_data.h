// Chooses the data directories, and makes sure that no server starts empty beside existing data.
#pragma once

#include <string>
#include <vector>

#include "cli/container/container_facts.h"

namespace millrace::cli {

// What the settings say about a broker's directories. Each list is separated by commas, and is empty
// if nothing names one.
struct BrokerDataHints {
    std::string earlier;    // what earlier Millrace images took from the same settings
    std::string named;      // what the replaced image takes from them
    std::string of_image;   // the replaced image's own choice, where its variables determine it
    std::string broker_id;  // empty if it is to be generated
    bool with_coordinator = false;  // `millrace dev` keeps both servers' data in one directory
};

// Returns log.dirs, or the directory for `millrace dev`. Existing data wins over an empty directory.
std::string choose_broker_data(const Container& container, const BrokerDataHints& hints,
                               Notices& notices);

struct CoordinatorData {
    std::string data;
    std::string log;
};

// `named` holds what the variables say, if anything. `fallback` is used for a new coordinator if no
// directory of a ZooKeeper image is mounted, and may be empty.
CoordinatorData choose_coordinator_data(const Container& container, const CoordinatorData& named,
                                        const std::string& fallback);

// The directories that the servers of a container are about to use.
struct UsedData {
    std::vector<std::string> of_broker;
    std::vector<std::string> of_coordinator;
    std::string broker_id;
    bool replaces_controller = false;  // the data of a KRaft node counts as this server's
};

// Errors: conflict, if a volume holds a kind of data that these directories lack.
Status check_no_data_is_left(const Container& container, const UsedData& used);

}  // namespace millrace::cli
