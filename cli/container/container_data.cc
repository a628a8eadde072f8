#include "cli/container/container_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kHome = "/var/lib/millrace";
constexpr std::string_view kIgnoreVariable = "MILLRACE_IGNORE_DATA";
// wurstmeister/kafka appends "-" and the host name.
constexpr std::string_view kWurstmeisterLogs = "/kafka/kafka-logs";

// A directory that an image keeps its data in, and the one that must be mounted for it to be meant.
struct DataFolder {
    std::string_view mounted;
    std::string_view data;
    std::string_view log = {};  // of a coordinator, if that is on a volume too
};

// The first mounted entry of these two lists is where earlier Millrace images kept their data, so
// entries must not be added or reordered.
constexpr std::array kBrokerFolders{
    DataFolder{"/var/lib/kafka/data", "/var/lib/kafka/data"},
    DataFolder{"/var/lib/kafka", "/var/lib/kafka/data"},
    DataFolder{"/bitnami/kafka", "/bitnami/kafka/data"},
    DataFolder{"/bitnami", "/bitnami/kafka/data"},
    DataFolder{"/kafka", kWurstmeisterLogs},
    DataFolder{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
    DataFolder{"/tmp/kafka-logs", "/tmp/kafka-logs"},
};
constexpr std::array kCoordinatorFolders{
    DataFolder{"/data", "/data", "/datalog"},
    DataFolder{"/datalog", "/data", "/datalog"},
    DataFolder{"/var/lib/zookeeper/data", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/var/lib/zookeeper/log", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/var/lib/zookeeper", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/bitnami/zookeeper", "/bitnami/zookeeper/data"},
    DataFolder{"/bitnami", "/bitnami/zookeeper/data"},
};

const DataFolder* first_mounted(const Container& container, std::span<const DataFolder> folders) {
    const auto found = std::ranges::find_if(folders, [&container](const DataFolder& folder) {
        return container.mounts.contains(std::string(folder.mounted));
    });
    return found == folders.end() ? nullptr : &*found;
}

bool is_within(std::string_view path, std::string_view directory) {
    while (directory.ends_with('/')) {
        directory.remove_suffix(1);
    }
    return path.starts_with(directory) &&
           (path.size() == directory.size() || path[directory.size()] == '/');
}

// /tmp is usually mounted to be writable, not to keep anything.
bool is_on_volume(const Container& container, std::string_view path) {
    return std::ranges::any_of(container.mounts, [path](const std::string& mount) {
        return mount != "/" && mount != "/tmp" && is_within(path, mount);
    });
}

bool is_ignored(const Container& container, std::string_view path) {
    return std::ranges::any_of(
        java::parse_list(value_of(container.environment, std::string(kIgnoreVariable))),
        [path](std::string_view ignored) { return !ignored.empty() && is_within(path, ignored); });
}

class BrokerDataChoice {
 public:
    BrokerDataChoice(const Container& container, const BrokerDataHints& hints)
        : x_container(container), x_hints(hints) {}

    std::string choose(Notices& notices) const {
        std::string earlier = as_used(earlier_choice());
        const std::vector<std::string> others = choices_of_images();
        const auto with_data =
            std::ranges::find_if(others, [this](const std::string& each) { return may_use(each); });
        if (holds_data(earlier)) {
            if (with_data != others.end() && as_used(*with_data) != earlier) {
                notices.push_back(fmt::format(
                    "the broker continues with its data in {}; {} holds data too, which is not used",
                    earlier, *with_data));
            }
            return earlier;
        }
        if (with_data != others.end()) {
            return as_used(*with_data);
        }
        if (!x_hints.named.empty() && !is_on_volume(x_container, x_hints.of_image)) {
            return as_used(x_hints.named);
        }
        if (std::string renamed = of_other_host_name(); !renamed.empty()) {
            notices.push_back(
                fmt::format("the broker continues with the data in {}, which a container with "
                            "another host name has written",
                            renamed));
            return renamed;
        }
        const auto kept = std::ranges::find_if(
            others, [this](const std::string& each) { return is_on_volume(x_container, each); });
        return as_used(kept == others.end() ? default_directory() : *kept);
    }

 private:
    static std::string default_directory() { return fmt::format("{}/kafka", kHome); }

    std::string earlier_choice() const {
        const DataFolder* const folder = first_mounted(x_container, kBrokerFolders);
        return !x_hints.earlier.empty() ? x_hints.earlier
               : folder != nullptr      ? std::string(folder->data)
                                        : default_directory();
    }

    // The directories that the replaced image may have used, the most likely first.
    std::vector<std::string> choices_of_images() const {
        std::vector<std::string> choices;
        for (const std::string& hint : {x_hints.of_image, x_hints.named}) {
            if (!hint.empty()) {
                choices.push_back(hint);
            }
        }
        if (!x_hints.named.empty()) {
            return choices;
        }
        for (const DataFolder& folder : kBrokerFolders) {
            if (folder.data == kWurstmeisterLogs && !x_hints.with_coordinator) {
                const std::string_view host = value_of(x_container.environment, "HOSTNAME");
                choices.push_back(
                    fmt::format("{}-{}", folder.data, host.empty() ? x_container.host_name : host));
            }
            choices.emplace_back(folder.data);
        }
        choices.push_back(fmt::format(
            "/kafka/data/{}", x_hints.broker_id.empty() ? std::string("1") : x_hints.broker_id));
        choices.push_back(default_directory());
        return choices;
    }

    std::string as_used(const std::string& list) const {
        if (!x_hints.with_coordinator) {
            return list;
        }
        const std::string_view first = java::trim(std::string_view(list).substr(0, list.find(',')));
        return std::string(first.starts_with(kHome) ? kHome : first);
    }

    bool holds_data(const std::string& list) const {
        return std::ranges::any_of(java::parse_list(list), [this](std::string_view directory) {
            const char* const below = x_hints.with_coordinator ? "/kafka-data" : "";
            return x_container.look_at(fmt::format("{}{}", directory, below)).has_broker_data;
        });
    }

    bool may_use(const std::string& list) const { return holds_data(as_used(list)); }

    // Without a fixed host name, every new container of wurstmeister/kafka has another directory.
    // It is taken over only if it is the only one that can be this broker's.
    std::string of_other_host_name() const {
        if (x_hints.with_coordinator || !x_container.mounts.contains("/kafka")) {
            return "";
        }
        std::vector<StoredData> found = x_container.search_volumes();
        std::erase_if(found, [this](const StoredData& data) {
            return !data.has_broker_data || data.is_in_use || is_ignored(x_container, data.path) ||
                   !data.path.starts_with(fmt::format("{}-", kWurstmeisterLogs)) ||
                   data.path.find('/', kWurstmeisterLogs.size()) != std::string::npos ||
                   (!x_hints.broker_id.empty() && data.broker_id != x_hints.broker_id);
        });
        return found.size() == 1 ? found.front().path : "";
    }

    const Container& x_container;
    const BrokerDataHints& x_hints;
};

CoordinatorData directories_of(const Container& container, const DataFolder& folder) {
    const std::string log(folder.log);
    const std::string data(folder.data);
    // Existing transaction logs stay where they are, whatever has been mounted since.
    const bool keeps_log =
        !log.empty() &&
        (container.look_at(log).has_transactions ||
         (is_on_volume(container, log) && !container.look_at(data).has_transactions));
    return {data, keeps_log ? log : data};
}

// The directories that the images of ZooKeeper may have used.
std::vector<CoordinatorData> coordinator_choices(const Container& container) {
    auto choices = to_vector<CoordinatorData>(kCoordinatorFolders, [&](const DataFolder& folder) {
        return directories_of(container, folder);
    });
    // wurstmeister/zookeeper has its version in the path.
    constexpr std::string_view kVersioned = "/opt/zookeeper-";
    for (const std::string& mount : container.mounts) {
        if (mount.starts_with(kVersioned)) {
            const std::string data = mount.substr(0, mount.find('/', kVersioned.size())) + "/data";
            choices.push_back({data, data});
        }
    }
    choices.push_back(directories_of(container, {"", "/zookeeper/data", "/zookeeper/txns"}));
    choices.push_back(directories_of(container, {"", "/tmp/zookeeper"}));
    return choices;
}

// The kinds of data that any of the directories holds.
StoredData sum_of(const Container& container, const std::vector<std::string>& directories) {
    StoredData sum;
    for (const std::string& directory : directories) {
        const StoredData data = container.look_at(directory);
        sum.has_broker_data = sum.has_broker_data || data.has_broker_data;
        sum.has_snapshots = sum.has_snapshots || data.has_snapshots;
        sum.has_transactions = sum.has_transactions || data.has_transactions;
    }
    return sum;
}

// Several servers may share a volume. A coordinator locks only its dataDir, not the dataLogDir beside it.
bool is_of_running_server(const StoredData& found, const std::vector<StoredData>& all,
                          const UsedData& used) {
    if (found.has_broker_data || found.has_snapshots) {
        return found.is_in_use && (used.broker_id.empty() || found.broker_id != used.broker_id);
    }
    const std::string parent = found.path.substr(0, found.path.rfind('/'));
    return !parent.empty() && std::ranges::any_of(all, [&parent](const StoredData& other) {
        return other.is_in_use && !other.has_broker_data && is_within(other.path, parent);
    });
}

std::unexpected<Error> refuse_to_leave(const StoredData& left, const std::vector<std::string>& own,
                                       std::string_view remedy) {
    return fail(
        Errc::conflict,
        fmt::format("{0} holds data that the server would not use: it would start without it, in "
                    "{1}. {2}. To start without that data, set {3}={0}. Nothing was changed",
                    left.path, fmt::join(own, ","), remedy, kIgnoreVariable));
}

std::string remedy_for_broker(const StoredData& left, const UsedData& used) {
    if (left.is_kraft) {
        return "It is the data of a KRaft node, which Millrace cannot open; copy the topics from "
               "the old cluster, for example with MirrorMaker";
    }
    return used.of_coordinator.empty()
               ? fmt::format("To use it, set KAFKA_LOG_DIRS={}", left.path)
               : fmt::format(
                     "To use it, set KAFKA_LOG_DIRS={} and KAFKA_ZOOKEEPER_CONNECT to the "
                     "ZooKeeper of that cluster",
                     left.path);
}

}  // namespace

std::string choose_broker_data(const Container& container, const BrokerDataHints& hints,
                               Notices& notices) {
    return BrokerDataChoice(container, hints).choose(notices);
}

CoordinatorData choose_coordinator_data(const Container& container, const CoordinatorData& named,
                                        const std::string& fallback) {
    const std::string home = fmt::format("{}/zookeeper", kHome);
    const DataFolder* const mounted = first_mounted(container, kCoordinatorFolders);
    const CoordinatorData earlier =
        mounted == nullptr ? CoordinatorData{home, home} : directories_of(container, *mounted);
    const auto with_named = [&named](const CoordinatorData& choice) {
        const std::string& data = named.data.empty() ? choice.data : named.data;
        const std::string& log = choice.log == choice.data ? data : choice.log;
        return CoordinatorData{data, named.log.empty() ? log : named.log};
    };
    if (!named.data.empty()) {
        return with_named(earlier);
    }
    std::vector<CoordinatorData> choices = coordinator_choices(container);
    choices.insert(choices.begin(), earlier);
    if (!fallback.empty()) {
        choices.push_back({fallback, fallback});
    }
    choices.push_back({home, home});
    auto chosen = std::ranges::find_if(choices, [&container](const CoordinatorData& each) {
        const StoredData data = sum_of(container, {each.data, each.log});
        return data.has_snapshots || data.has_transactions;
    });
    if (chosen == choices.end()) {
        chosen = std::ranges::find_if(choices, [&](const CoordinatorData& each) {
            return each.data != home &&
                   (is_on_volume(container, each.data) || is_on_volume(container, each.log));
        });
    }
    return with_named(chosen == choices.end() ? CoordinatorData{home, home} : *chosen);
}

Status check_no_data_is_left(const Container& container, const UsedData& used) {
    const StoredData own = sum_of(container, used.of_coordinator);
    const bool lacks_records =
        !used.of_broker.empty() && !sum_of(container, used.of_broker).has_broker_data;
    const bool lacks_snapshots = !used.of_coordinator.empty() && !own.has_snapshots;
    const bool lacks_transactions = !used.of_coordinator.empty() && !own.has_transactions;
    if (!lacks_records && !lacks_snapshots && !lacks_transactions) {
        return {};
    }
    const std::vector<StoredData> all = container.search_volumes();
    for (const StoredData& found : all) {
        if (is_of_running_server(found, all, used) || is_ignored(container, found.path)) {
            continue;
        }
        if (found.has_broker_data && lacks_records) {
            return refuse_to_leave(found, used.of_broker, remedy_for_broker(found, used));
        }
        if (found.is_kraft && used.replaces_controller && lacks_snapshots) {
            return refuse_to_leave(found, used.of_coordinator, remedy_for_broker(found, used));
        }
        if ((found.has_snapshots && lacks_snapshots) ||
            (found.has_transactions && lacks_transactions)) {
            return refuse_to_leave(
                found, used.of_coordinator,
                fmt::format("To use it, run the -zookeeper image with {}={}, or name it in zoo.cfg",
                            found.has_snapshots ? "ZOO_DATA_DIR" : "ZOO_DATA_LOG_DIR", found.path));
        }
    }
    return {};
}

}  // namespace millrace::cli
