#include "broker/replica/replica_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "lib/base/collections.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::replica {

namespace {

// Preferences beyond this are forgotten. Tools ask again until the replica is there, and it is moved then.
constexpr std::size_t kPreferredMax = 10'000;

}  // namespace

ReplicaSet::ReplicaSet(std::vector<log::LogDirectory*> directories, Surroundings around)
    : x_directories(std::move(directories)), x_around(std::move(around)), x_mover(x_directories) {
    for (log::LogDirectory* directory : x_directories) {
        for (log::PartitionLog* log : directory->all()) {
            add(*log);
        }
    }
}

// A partition that is destroyed tells its watchers, which may still look partitions up.
ReplicaSet::~ReplicaSet() {
    x_by_name.clear();
    x_partitions.clear();
}

std::size_t ReplicaSet::NameHash::operator()(const Name& name) const {
    return std::hash<std::string_view>{}(name.topic) + static_cast<std::uint32_t>(name.partition);
}

Partition* ReplicaSet::add(log::PartitionLog& log) {
    const auto& [id, partition] =
        *x_partitions.insert_or_assign(log.partition(), std::make_unique<Partition>(log, x_around))
             .first;
    return x_by_name[{id.topic, id.partition.value()}] = partition.get();
}

void ReplicaSet::remove(const kafka::TopicPartition& id) {
    x_by_name.erase({id.topic, id.partition.value()});
    x_partitions.erase(id);
}

Partition* ReplicaSet::find(std::string_view topic, std::int32_t partition) {
    return value_or(x_by_name, {topic, partition}, nullptr);
}

std::vector<Partition*> ReplicaSet::all() {
    return to_vector<Partition*>(x_partitions, [](const auto& held) { return held.second.get(); });
}

std::vector<Partition*> ReplicaSet::of_topic(const std::string& topic) {
    std::vector<Partition*> partitions;
    for (auto at = x_partitions.lower_bound(kafka::TopicPartition{topic, kafka::PartitionId(0)});
         at != x_partitions.end() && at->first.topic == topic; ++at) {
        partitions.push_back(at->second.get());
    }
    return partitions;
}

Result<Partition*> ReplicaSet::obtain(const kafka::TopicPartition& id, const kafka::Uuid& topic_id,
                                      bool is_new) {
    is_new = drop_uncreated(id) || is_new;
    if (Partition* present = find(id.topic, id.partition.value())) {
        if (present->log().failed()) {
            return fail(Errc::io_error, "its log directory is offline");
        }
        const auto stored = present->log().topic_id();
        if (!topic_id.is_zero() && stored && *stored != topic_id) {
            return fail(Errc::conflict,
                        fmt::format("{} holds topic id {}, the controller says {}", id.to_string(),
                                    stored->to_string(), topic_id.to_string()));
        }
        if (!topic_id.is_zero() && !stored) {
            TRY(present->log().set_topic_id(topic_id));
        }
        return present;
    }
    if (some_offline() && !is_new) {
        return fail(Errc::io_error, "it is not in the log directories that are online");
    }
    (void)x_mover.cancel(id);  // of an earlier replica; a failure takes its directory offline
    log::LogDirectory* directory = directory_for(id);
    if (directory == nullptr) {
        return fail(Errc::io_error, "every log directory is offline");
    }
    log::PartitionLog* log =
        TRY(directory->create(id, topic_id.is_zero() ? std::nullopt : std::optional(topic_id)));
    x_preferred.erase(id);
    return add(*log);
}

// Forgets a replica whose directory has failed before it was created there. Returns whether it did.
bool ReplicaSet::drop_uncreated(const kafka::TopicPartition& id) {
    if (!is_uncreated(id)) {
        return false;
    }
    (void)x_mover.cancel(id);  // a log without files is never in the middle of its renames
    x_partitions.at(id)->stop();
    remove(id);
    x_mover.directory_of(id)->forget_uncreated(id);
    return true;
}

bool ReplicaSet::is_uncreated(const kafka::TopicPartition& id) const {
    return std::ranges::any_of(x_directories, [&](const log::LogDirectory* directory) {
        return directory->is_uncreated(id);
    });
}

bool ReplicaSet::is_changing(const kafka::TopicPartition& id) const {
    return std::ranges::any_of(x_directories, [&](const log::LogDirectory* directory) {
        return directory->is_changing(id);
    });
}

void ReplicaSet::after_changes(std::span<const kafka::TopicPartition> partitions,
                               runtime::Task then) {
    runtime::CountDown changes;
    for (log::LogDirectory* directory : x_directories) {
        for (const kafka::TopicPartition& id : partitions) {
            if (directory->is_changing(id)) {
                directory->after_changes(id, changes.add());
            }
        }
    }
    std::move(changes).wait(std::move(then));
}

Status ReplicaSet::stop(const kafka::TopicPartition& id, bool delete_files,
                        std::optional<std::string> stray_reason) {
    const auto found = x_partitions.find(id);
    if (found == x_partitions.end()) {
        // What is not deleted now would come back with its directory, beside a new topic of the name.
        return delete_files && some_offline()
                   ? Status(fail(Errc::io_error, "it may lie in a log directory that is offline"))
                   : Status{};
    }
    found->second->stop();
    if (!delete_files) {
        return {};
    }
    log::LogDirectory* directory = x_mover.directory_of(id);
    if (!directory->online()) {
        return fail(Errc::io_error, "its log directory is offline");
    }
    TRY(x_mover.cancel(id));
    remove(id);
    return directory->remove(id, std::move(stray_reason));
}

Status ReplicaSet::move(const kafka::TopicPartition& id, log::LogDirectory& destination) {
    const Partition* partition = find(id.topic, id.partition.value());
    if (!destination.online() || (partition != nullptr && partition->log().failed())) {
        return fail(Errc::io_error, "the log directory is offline");
    }
    if (partition != nullptr) {
        const Status begun = x_mover.move(id, destination);
        return begun || begun.error().code == Errc::busy
                   ? begun
                   : fail(Errc::io_error, begun.error().message);
    }
    if (x_preferred.size() >= kPreferredMax) {
        x_preferred.erase(x_preferred.begin());
    }
    x_preferred[id] = &destination;
    return fail(Errc::not_found, "this broker has no such replica");
}

std::size_t ReplicaSet::count_led() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        x_partitions, [](const auto& entry) { return entry.second->leads(); }));
}

bool ReplicaSet::lacks(const kafka::TopicPartition& id) const {
    return !x_partitions.contains(id) && !some_offline();
}

bool ReplicaSet::some_offline() const {
    return !std::ranges::all_of(x_directories, &log::LogDirectory::online);
}

log::LogDirectory* ReplicaSet::directory_for(const kafka::TopicPartition& id) {
    // In another directory a crash could leave the old log beside the new one.
    for (log::LogDirectory* directory : x_directories) {
        if (directory->online() && directory->is_changing(id)) {
            return directory;
        }
    }
    const auto preferred = x_preferred.find(id);
    if (preferred != x_preferred.end() && preferred->second->online()) {
        return preferred->second;
    }
    const auto burden = [this](const log::LogDirectory* directory) {
        return std::tuple(hangs(*directory), directory->space().level, directory->log_count());
    };
    log::LogDirectory* best = nullptr;
    for (log::LogDirectory* directory : x_directories) {
        if (directory->online() && (best == nullptr || burden(directory) < burden(best))) {
            best = directory;
        }
    }
    return best;
}

}  // namespace millrace::broker::replica
