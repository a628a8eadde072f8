#include "tests/sim/backup/last_copies.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "tests/sim/checks/stored_journal.h"
#include "tests/sim/checks/stored_segments.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim::backup {

namespace {

using Copies = std::set<std::string_view>;

// Finds batches at any position, and returns the offset behind the last one.
std::int64_t add_batches(BytesView bytes, Copies& copies) {
    constexpr std::size_t kMagicAt = 16;
    std::int64_t end = 0;
    while (bytes.size() >= kafka::kBatchHeaderSize) {
        std::size_t step = 1;
        if (kafka::BatchReader reader(bytes);
            bytes[kMagicAt] == std::byte{2} && reader.next() && reader.batch().checksum_holds()) {
            copies.insert(as_text(reader.batch().bytes()));
            end = reader.batch().next_offset().value();
            step = reader.batch().size();
        }
        bytes = bytes.subspan(step);
    }
    return end;
}

Copies copies_on(const Cluster& cluster, std::int32_t broker) {
    Copies copies;
    const SimDisk& disk = cluster.world.disk(cluster.site.broker(broker));
    for (const JournaledRecords& records : journaled_records(disk)) {
        if (disk.find(records.segment) != nullptr) {
            add_batches(records.bytes, copies);
        }
    }
    const SimDisk::InodePtr logs = disk.find("/data/kafka");
    for (const auto& [partition, directory] : logs->entries) {
        for (const auto& [name, file] : directory->entries) {
            if (name.ends_with(".log") && !is_marked_for_deletion(partition)) {
                add_batches(file->bytes, copies);
            }
        }
    }
    return copies;
}

// Returns the offset behind what was served.
Result<std::int64_t> compare_fetch(Cluster& cluster, const Place& place, std::int64_t offset,
                                   const Result<kafka::FetchResponse>& response) {
    const kafka::ErrorCode error =
        response ? kafka::partition_error(*response) : kafka::ErrorCode::network_exception;
    if (error != kafka::ErrorCode::none ||
        response->topics[0].partitions[0].records.bytes.empty()) {
        return fail(Errc::busy, fmt::format("{} serves nothing at offset {}: {}", place.to_string(),
                                            offset, kafka::name_of(error)));
    }
    const auto& batches = cluster.history.partitions().at(place).lines.back().batches;
    for (kafka::BatchReader reader(response->topics[0].partitions[0].records.bytes);
         reader.next();) {
        const auto known = batches.find(reader.batch().base_offset().value());
        if (known == batches.end() || known->first > offset ||
            !std::ranges::equal(known->second, reader.batch().bytes())) {
            cluster.world.violation(fmt::format(
                "lost: offset {} of {} reads back as another record", offset, place.to_string()));
            return fail(Errc::conflict, "a record is exchanged");
        }
        offset = reader.batch().next_offset().value();
    }
    return offset;
}

}  // namespace

// The backup keeps deleted records. If an accident has left one only on disks, the order takes its
// last copy.
void LastCopies::allow_deletion(const Place& place, std::int64_t below) {
    x_deletable_ends[place] = std::max(x_deletable_ends[place], below);
    Copies destroyed;
    for (const auto& [key, damage] : x_damages) {
        if (is_damaged(key)) {
            add_batches(as_bytes(damage.before), destroyed);
        }
    }
    Copies intact;
    for (const auto& [key, bytes] : x_bucket.objects) {
        if (!is_damaged(key)) {
            add_batches(as_bytes(bytes), intact);
        }
    }
    std::erase_if(x_backed_up, [&](const Items::value_type& item) {
        const auto& [bytes, what] = item;
        kafka::BatchReader reader(as_bytes(bytes));
        return destroyed.contains(bytes) && !intact.contains(bytes) &&
               what.contains(fmt::format(" of {} ", place.to_string())) && reader.next() &&
               reader.batch().base_offset().value() < below;
    });
}

LastCopies::Items LastCopies::committed(const Cluster& cluster, const Place& place, Instant time) {
    Items items;
    const Line& line = cluster.history.partitions().at(place).lines.back();
    const std::int64_t end = line.end_at(time);
    for (const auto& [base, bytes] : line.batches) {
        if (base >= x_deletable_ends[place] && base < end) {
            items[to_text(bytes)] =
                fmt::format("offset {} of {} in epoch {}", base, place.to_string(),
                            link::view_of(bytes).partition_leader_epoch().value());
        }
    }
    return items;
}

void LastCopies::expect_in_backup(const Cluster& cluster, Instant time) {
    for (const std::string topic : {link::kEvents, link::kLedger, link::kLate}) {
        for (const auto& [bytes, what] : committed(cluster, {topic, 0}, time)) {
            x_backed_up[bytes] = "the backup's " + what;
        }
    }
    for (const auto& [key, bytes] : x_bucket.objects) {
        if (key.contains("/cuts/") && !is_damaged(key)) {
            x_backed_up[key] = key;
        }
    }
}

void LastCopies::damage(const std::string& key, const std::optional<std::string>& bytes) {
    x_damages.try_emplace(key, Damage{x_bucket.objects.at(key), {}}).first->second.after = bytes;
    if (bytes) {
        x_bucket.objects[key] = *bytes;
    } else {
        x_bucket.objects.erase(key);
    }
}

bool LastCopies::is_damaged(const std::string& key) const {
    return x_damages.contains(key) &&
           (!x_bucket.objects.contains(key) || x_bucket.objects.at(key) == x_damages.at(key).after);
}

// A consumer cannot read the objects of the backup, so they do not count for the living logs.
std::set<std::string> LastCopies::find_lost(const Cluster& cluster, bool counts_dropped) {
    Copies living;
    Copies archived;
    for (std::int32_t id = 1; id <= cluster.site.broker_count(); ++id) {
        Copies local = copies_on(cluster, id);
        const PartitionPast& past = cluster.history.partitions().at({link::kLedger, 0});
        for (const auto& [base, bytes] : past.lines.back().batches) {
            if (!counts_dropped && base < value_or(past.local_starts, id, 0)) {
                local.erase(as_text(bytes));
            }
        }
        living.merge(local);
    }
    for (const auto& [key, bytes] : x_bucket.objects) {
        if (!is_damaged(key)) {
            archived.insert(key);
            add_batches(as_bytes(bytes), key.contains("/segments/") ? living : archived);
        }
    }
    std::set<std::string> lost;
    const auto look_for = [&](const Items& items) {
        for (const auto& [bytes, what] : items) {
            if (!living.contains(bytes)) {
                lost.insert(what);
            }
        }
    };
    look_for(committed(cluster, {link::kEvents, 0}, kNever));
    look_for(committed(cluster, {link::kLedger, 0}, kNever));
    living.merge(archived);
    look_for(x_backed_up);
    return lost;
}

Status LastCopies::check(const Cluster& cluster) {
    for (const std::string& what : find_lost(cluster)) {
        if (!x_excused.contains(what)) {
            return fail(Errc::conflict, "lost: the brokers have removed the last copy of " + what);
        }
    }
    return {};
}

// A slow disk may still have a segment that its broker dropped while the object was intact.
void LastCopies::excuse_losses(const Cluster& cluster) {
    x_excused = find_lost(cluster, false);
}

std::int64_t LastCopies::stranded_end(const Cluster& cluster) const {
    const Line& line = cluster.history.partitions().at({link::kLedger, 0}).lines.back();
    std::int64_t highest = 0;
    for (std::int32_t id = 1; id <= cluster.site.broker_count(); ++id) {
        const Copies local = copies_on(cluster, id);
        for (const auto& [key, damage] : x_damages) {
            Copies held;
            const std::int64_t end = key.contains("/segments/") && is_damaged(key)
                                         ? add_batches(as_bytes(damage.before), held)
                                         : 0;
            const auto is_stranded = [&](const auto& batch) {
                return held.contains(as_text(batch.second)) &&
                       !local.contains(as_text(batch.second));
            };
            if (end > highest && std::ranges::any_of(line.batches, is_stranded)) {
                highest = end;
            }
        }
    }
    return highest;
}

Status LastCopies::read_back(Cluster& cluster, const Place& place) {
    const std::int64_t end = cluster.history.partitions().at(place).lines.back().end();
    for (std::int64_t next = x_deletable_ends[place]; next < end;) {
        kafka::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1};
        request.topics.push_back({.topic = place.topic,
                                  .partitions = {{.partition = place.partition,
                                                  .fetch_offset = next,
                                                  .partition_max_bytes = 1 << 20}}});
        next = TRY(cluster.caller.await<std::int64_t>([&](const auto& then) {
            cluster.caller.call(place.leader(), request, 12, [&, then](const auto& response) {
                then(compare_fetch(cluster, place, next, response));
            });
        }));
    }
    return {};
}

}  // namespace millrace::sim::backup
