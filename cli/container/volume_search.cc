#include "cli/container/volume_search.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <deque>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "cli/frame/input_file.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

constexpr int kLevelsSearched = 6;
constexpr std::size_t kEntriesSearched = 100'000;

// The kernel writes a blank in a path as \040.
std::string without_octal_escapes(std::string_view text) {
    std::string plain;
    while (!text.empty()) {
        const bool is_escape = text.size() >= 4 && text.front() == '\\';
        plain += is_escape ? static_cast<char>(((text[1] - '0') * 64) + ((text[2] - '0') * 8) +
                                               (text[3] - '0'))
                           : text.front();
        text.remove_prefix(is_escape ? 4 : 1);
    }
    return plain;
}

bool is_locked(const fs::path& path) {
    const auto files = runtime::make_posix_file_system();
    const auto file = files->open(path.string(), runtime::OpenMode::read);
    struct flock whole{};
    whole.l_type = F_RDLCK;
    whole.l_whence = SEEK_SET;
    return file && ::fcntl((*file)->descriptor(), F_OFD_GETLK, &whole) == 0 &&
           whole.l_type != F_UNLCK;
}

// Calls `visit` for each entry that can be read, until it returns false.
template <class Visit>
void visit_entries(const fs::path& directory, Visit visit) {
    std::error_code error;
    fs::directory_iterator entry(directory, error);
    while (!error && entry != fs::directory_iterator() && visit(*entry)) {
        entry.increment(error);
    }
}

bool is_of_system(const std::string& mount) {
    constexpr std::array kTrees{"/proc/", "/sys/", "/dev/"};
    return mount == "/" || mount == "/usr" || std::ranges::any_of(kTrees, [&](const char* tree) {
               return (mount + "/").starts_with(tree);
           });
}

bool is_partition(const std::string& name) {
    const std::size_t dash = name.rfind('-');
    return dash != std::string::npos && java::parse_int32(name.substr(dash + 1));
}

// Returns false if it has given up.
bool search_volume(const std::string& volume, const std::set<std::string>& mounts,
                   VolumeSearch& search) {
    std::deque<std::pair<fs::path, int>> open{{volume, 0}};
    std::size_t entries = 0;
    for (; !open.empty(); open.pop_front()) {
        const auto [directory, level] = open.front();
        const StoredData data = look_at_directory(directory.string());
        if (data.has_broker_data || data.has_snapshots || data.has_transactions) {
            search.found.push_back(data);
        }
        std::error_code unknown;
        if (fs::is_directory(directory, unknown) && directory.filename() != "lost+found" &&
            ::access(directory.c_str(), R_OK | X_OK) != 0) {
            search.incomplete.push_back(directory.string());
        }
        visit_entries(directory, [&](const fs::directory_entry& entry) {
            if (level == kLevelsSearched || ++entries > kEntriesSearched) {
                return false;
            }
            std::error_code error;
            if (!entry.is_symlink(error) && entry.is_directory(error) &&
                !mounts.contains(entry.path().string()) &&
                !(data.has_broker_data && is_partition(entry.path().filename().string()))) {
                open.emplace_back(entry.path(), level + 1);
            }
            return true;
        });
    }
    return entries <= kEntriesSearched;
}

}  // namespace

std::set<std::string> find_mounts() {
    std::set<std::string> mounts;
    std::ifstream table("/proc/self/mountinfo");
    for (std::string line; std::getline(table, line);) {
        // Id, parent, device, root of the mount, mount point.
        std::istringstream columns(line);
        std::array<std::string, 5> column;
        for (std::string& text : column) {
            columns >> text;
        }
        const std::string point = without_octal_escapes(column.back());
        mounts.insert(point);
        for (const char* const name :
             {"server.properties", "config/server.properties", "kafka/config/server.properties"}) {
            std::error_code error;
            if (point != "/" && fs::exists(fs::path(point) / name, error)) {
                mounts.insert((fs::path(point) / name).string());
            }
        }
    }
    return mounts;
}

StoredData look_at_directory(const std::string& directory) {
    const fs::path path = directory;
    StoredData data{.path = directory};
    std::error_code error;
    data.has_broker_data = fs::exists(path / "meta.properties", error);
    if (data.has_broker_data) {
        const std::string text = read_text_file(path / "meta.properties").value_or("");
        for (const Property& entry : parse_properties(text).value_or(std::vector<Property>())) {
            data.is_kraft = data.is_kraft || entry.key == "node.id";
            data.broker_id = entry.key == "broker.id" ? entry.value : data.broker_id;
        }
        data.is_in_use = is_locked(path / ".lock");
    }
    visit_entries(path / "version-2", [&data](const fs::directory_entry& entry) {
        const bool is_log = entry.path().filename().string().starts_with("log.");
        (is_log ? data.has_transactions : data.has_snapshots) = true;
        return true;
    });
    if (data.has_snapshots || data.has_transactions) {
        data.is_in_use = is_locked(path / ".millrace-coordinator.lock");
    }
    return data;
}

VolumeSearch search_for_data(const std::set<std::string>& mounts) {
    VolumeSearch search;
    for (const std::string& volume : mounts) {
        if (!is_of_system(volume) && !search_volume(volume, mounts, search)) {
            search.incomplete.push_back(volume);
        }
    }
    std::ranges::sort(search.found, {}, &StoredData::path);
    return search;
}

}  // namespace millrace::cli
