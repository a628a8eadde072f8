#include "broker/replica/repairs.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/batch_header.h"
#include "broker/log/partition/remote_part.h"
#include "broker/log/segment/survivors.h"
#include "broker/replica/divergent_tail.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::replica {

namespace {

constexpr Duration kLookEvery = 1s;
constexpr Duration kRetryPause = 2s;
constexpr std::size_t kLooksForIsr = 10;  // a replica that has just returned may still join
constexpr std::int32_t kFetchBytes = 1 << 20;
constexpr std::int8_t kReadCommitted = 1;
// Followers serve these versions of Fetch too, and they name topics.
constexpr kafka::VersionRange kFetchVersions{11, 12};

Result<Bytes> records_of(const Result<kafka::FetchResponse>& response) {
    if (!response) {
        return fail(response.error());
    }
    if (response->topics.empty() || response->topics[0].partitions.empty()) {
        return fail(Errc::conflict, "the response does not name the partition");
    }
    const auto& answer = response->topics[0].partitions[0];
    if (answer.error_code != 0) {
        const kafka::ErrorCode error = kafka::error_from_wire(answer.error_code);
        return fail(
            error == kafka::ErrorCode::offset_out_of_range ? Errc::not_found : Errc::conflict,
            fmt::format("the fetch failed with {}", kafka::name_of(error)));
    }
    if (!answer.aborted_transactions || answer.aborted_transactions->empty()) {
        return Bytes(answer.records.bytes.begin(), answer.records.bytes.end());
    }
    std::vector<log::AbortedTransaction> aborted;
    for (const auto& transaction : *answer.aborted_transactions) {
        aborted.push_back({transaction.producer_id, transaction.first_offset});
    }
    return log::empty_aborted_batches(answer.records.bytes, std::move(aborted));
}

// Aborted records are not brought back into a compacted log, which may have removed them already.
bool skips_aborted_records(const log::PartitionLog& log, std::int64_t offset) {
    return (log.config().cleanup_compact || log.cleaned_to()) && !log.is_in_doubt() &&
           offset < log.last_stable_offset();
}

bool may_be_in_bucket(const Partition& partition, const log::SegmentDamage& damage) {
    const auto remote = partition.log().remote();
    const auto figures = remote && partition.leads() ? remote->figures() : std::nullopt;
    return remote && (!figures || damage.offset < figures->end);
}

}  // namespace

Repairs::Repairs(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options)
    : x_runtime(runtime),
      x_replicas(replicas),
      x_options(std::move(options)),
      x_hand_over(runtime.loop, replicas, x_options.notify_controller) {
    look();
}

Repairs::~Repairs() {
    x_runtime.loop.cancel(x_timer);
}

std::unique_ptr<kafka::Client> Repairs::connect(const runtime::Endpoint& endpoint) const {
    kafka::ClientOptions options = x_options.client;
    options.client_id = fmt::format("broker-{}-repair", x_options.broker_id);
    options.response_bytes_max = kafka::kAnyResponseBytes;
    return std::make_unique<kafka::Client>(x_runtime.loop, x_runtime.network, endpoint,
                                           std::move(options));
}

void Repairs::look() {
    x_runtime.loop.cancel(x_timer);
    x_timer = x_runtime.loop.run_after(kLookEvery, [this] { look(); });
    std::vector<const Partition*> damaged;
    std::ranges::copy_if(x_replicas.all(), std::back_inserter(damaged), [](const Partition* held) {
        return (held->leadership().replicas.size() > 1 || held->log().remote()) &&
               !held->log().damage().empty();
    });
    x_notices.send(damaged, x_options.broker_id, [this](std::int32_t id) {
        const auto endpoint = x_options.endpoint(id);
        return endpoint ? connect(*endpoint) : nullptr;
    });
    if (x_attempt) {
        return;
    }
    std::map<SegmentId, Tries> known = std::exchange(x_damaged, {});
    std::multimap<Instant, std::pair<const Partition*, log::SegmentDamage>> by_time;
    for (const Partition* partition : damaged) {
        if (partition->log().failed()) {
            continue;
        }
        for (const log::SegmentDamage& damage : partition->log().damage()) {
            const SegmentId id{partition->id(), damage.segment_base_offset};
            x_damaged[id] = known[id];
            by_time.emplace(known[id].next, std::pair(partition, damage));
        }
    }
    for (const auto& [due, place] : by_time) {
        if (x_attempt || due > x_runtime.loop.now()) {
            break;
        }
        const auto& [partition, damage] = place;
        begin(*partition, damage, x_damaged[{partition->id(), damage.segment_base_offset}]);
    }
}

void Repairs::begin(const Partition& partition, const log::SegmentDamage& damage, Tries& tries) {
    std::vector<std::pair<std::int32_t, runtime::Endpoint>> sources;
    // The damage itself may keep the others out of the ISR. They serve only committed batches too.
    const bool is_alone = partition.leads() && partition.leadership().isr.size() == 1;
    for (const std::int32_t id :
         is_alone ? partition.leadership().replicas : partition.leadership().isr) {
        if (const auto endpoint = x_options.endpoint(id); endpoint && id != x_options.broker_id) {
            sources.emplace_back(id, *endpoint);
        }
    }
    if (is_alone && !sources.empty() && tries.count < kLooksForIsr) {
        ++tries.count;
        sources.clear();
    }
    const std::size_t count = sources.size() + (may_be_in_bucket(partition, damage) ? 1 : 0);
    if (count == 0) {
        return;
    }
    x_attempt = {
        .partition = partition.id(), .damage = damage, .source = "the bucket", .client = {}};
    if (const std::size_t turn = tries.count++ % count; turn < sources.size()) {
        const auto& [source, endpoint] = sources[turn];
        x_attempt->source = fmt::format("broker {}", source);
        x_attempt->client = connect(endpoint);
    }
    fetch(damage.offset, [this, alive = std::weak_ptr(x_alive)](const Result<Bytes>& batches) {
        if (!alive.expired()) {
            probed(batches);
        }
    });
}

Partition* Repairs::repaired_partition() {
    return x_attempt ? x_replicas.find(x_attempt->partition) : nullptr;
}

// A fetch of this kind gets committed records only, and does not count as a follower's progress.
void Repairs::fetch(std::int64_t offset, log::RepairJob::Fetched then) {
    if (x_attempt->client == nullptr) {
        fetch_from_bucket(offset, std::move(then));
        return;
    }
    kafka::FetchRequest request;
    request.replica_id = kAnyReplicaReader;
    request.max_wait_ms = 0;
    request.max_bytes = kFetchBytes;
    if (const Partition* own = repaired_partition();
        own != nullptr && skips_aborted_records(own->log(), offset)) {
        request.isolation_level = kReadCommitted;
    }
    auto& topic = request.topics.emplace_back();
    topic.topic = x_attempt->partition.topic;
    auto& asked = topic.partitions.emplace_back();
    asked.partition = x_attempt->partition.partition.value();
    asked.fetch_offset = offset;
    asked.partition_max_bytes = kFetchBytes;
    x_attempt->client->send<kafka::FetchRequest>(
        std::move(request), kFetchVersions,
        [this, offset, then = std::move(then)](const Result<kafka::FetchResponse>& response) {
            // A client quota holds. The other broker reads the next request when the pause is over.
            if (response && response->topics.empty() && response->throttle_time_ms > 0) {
                fetch(offset, then);
                return;
            }
            then(records_of(response));
        });
}

void Repairs::fetch_from_bucket(std::int64_t offset, log::RepairJob::Fetched then) {
    const Partition* own = repaired_partition();
    const auto remote = own == nullptr ? nullptr : own->log().remote();
    if (!remote) {
        then(fail(Errc::conflict, "the partition is no longer tiered"));
        return;
    }
    remote->read({.range = {offset, log::kNoLimit, kFetchBytes, true}},
                 [then = std::move(then)](const Result<log::RemoteRecords>& found) {
                     if (!found) {
                         then(fail(found.error()));
                         return;
                     }
                     Bytes batches;
                     for (const SharedBytes& piece : found->pieces) {
                         batches.insert(batches.end(), piece.data(), piece.data() + piece.size());
                     }
                     then(std::move(batches));
                 });
}

void Repairs::probed(const Result<Bytes>& batches) {
    Partition* partition = repaired_partition();
    // Once for each damage: two damaged replicas must not take turns for ever.
    const auto hand_over = [&] {
        Tries& tries = x_damaged[{partition->id(), x_attempt->damage.segment_base_offset}];
        if (partition->leads() && x_attempt->client && partition->leadership().isr.size() > 1 &&
            !std::exchange(tries.has_handed_over, true)) {
            x_hand_over.begin(*partition);
        }
    };
    if (!batches) {
        // The other replica has deleted these records, and this one follows when that one leads.
        if (partition != nullptr && batches.error().code == Errc::not_found &&
            x_attempt->damage.offset == partition->log().log_start_offset()) {
            hand_over();
        }
        end(fail(batches.error()));
        return;
    }
    if (partition == nullptr || !log::parse_intact_batch(*batches)) {
        end(fail(Errc::conflict, fmt::format("it has no intact, committed batch at offset {}",
                                             x_attempt->damage.offset)));
        return;
    }
    hand_over();
    x_attempt->is_copying = true;
    x_attempt->log_end = partition->log().log_end_offset();
    const std::weak_ptr<bool> alive = x_alive;
    const runtime::ThreadGroup threads = partition->log().threads().background;
    if (!x_lanes.contains(threads)) {
        x_lanes[threads] = x_runtime.disk.new_lane_in(threads);
    }
    partition->log().repair({.segment_base_offset = x_attempt->damage.segment_base_offset,
                             .lane = x_lanes[threads],
                             .fetch =
                                 [this, alive](std::int64_t offset, log::RepairJob::Fetched then) {
                                     if (alive.expired()) {
                                         then(fail(Errc::shutting_down, "the broker is stopping"));
                                     } else {
                                         fetch(offset, std::move(then));
                                     }
                                 },
                             .then =
                                 [this, alive](const Status& status) {
                                     if (!alive.expired()) {
                                         end(status);
                                     }
                                 }});
}

void Repairs::end(const Status& status) {
    Attempt attempt = *std::exchange(x_attempt, std::nullopt);
    // The client may be calling right now.
    x_runtime.loop.post([gone = std::shared_ptr(std::move(attempt.client))] {});
    const SegmentId id{attempt.partition, attempt.damage.segment_base_offset};
    if (status) {
        log_info("replica", "{} is repaired with records of {}", attempt.damage.file,
                 attempt.source);
        x_replicas.count_repair();
        if (Partition* partition = x_replicas.find(id.first)) {
            // The repair also carries out a truncation that the damage has held up.
            report_truncation(x_replicas.surroundings().events, id.first,
                              partition->leadership().leader, partition->log().log_end_offset(),
                              attempt.log_end);
            // A coordinator that was elected meanwhile may have loaded records that the repair left out.
            if (kafka::is_internal_topic(id.first.topic) && !x_damaged[id].has_handed_over) {
                x_hand_over.begin(*partition);
            }
        }
        x_damaged.erase(id);
        look();
        return;
    }
    if (status.error().code == Errc::busy) {
        x_damaged[id].next = x_runtime.loop.now();  // the other segments have their turn first
        return;
    }
    Tries& tries = x_damaged[id];
    tries.next = x_runtime.loop.now() + (attempt.is_copying ? tries.copies.failed() : kRetryPause);
    // A probe that keeps failing is logged about once a minute.
    constexpr std::size_t kLogEvery = 30;
    if (!std::exchange(tries.has_failed, true) || attempt.is_copying ||
        tries.count % kLogEvery == 0) {
        log_warning("replica", "{} cannot be repaired from {} now: {}", attempt.damage.file,
                    attempt.source, status.error().message);
    }
}

}  // namespace millrace::broker::replica
