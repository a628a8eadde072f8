#include "broker/admin/service_metrics.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/admin/group_metrics.h"
#include "broker/admin/queue_metrics.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/transaction_service.h"
#include "lib/kafka/api_table.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::server {
namespace {

using replica::TopicCounter;

// One partition, read once for all its series.
struct Row {
    kafka::TopicPartition id;
    std::int64_t size, start, end, segments, high_watermark, stable_lag, follower_lag, kept_records;
    std::int64_t leader, replicas, in_sync;
    std::int64_t leads, is_preferred, under_replicated, under_min, at_min, reassigning,
        offline;  // 0 or 1
    std::int64_t is_late = 0;
    std::vector<log::SegmentDamage> damage = {};
    std::string labels = {};
};

Row row_of(const replica::Partition& partition) {
    const log::PartitionLog& log = partition.log();
    const replica::Leadership& state = partition.leadership();
    const bool leads = partition.leads();
    const std::int64_t in_sync = std::ssize(state.isr);
    const std::int64_t replicas = std::ssize(state.replicas);
    const auto in_sync_min = std::min<std::int64_t>(log.config().in_sync_min, replicas);
    return {.id = partition.id(),
            .size = static_cast<std::int64_t>(log.size_bytes()),
            .start = log.log_start_offset(),
            .end = log.log_end_offset(),
            .segments = static_cast<std::int64_t>(log.segment_starts().size()),
            .high_watermark = log.high_watermark(),
            .stable_lag = log.high_watermark() - log.last_stable_offset(),
            .follower_lag = partition.follower_lag(),
            .kept_records = partition.kept_records(),
            .leader = state.leader,
            .replicas = replicas,
            .in_sync = in_sync,
            .leads = leads,
            .is_preferred = replicas > 0 && state.replicas.front() == state.leader,
            // Replicas that are being added are not missed yet.
            .under_replicated = leads && in_sync + std::ssize(state.adding) < replicas,
            .under_min = leads && in_sync < in_sync_min,
            .at_min = leads && in_sync == in_sync_min,
            .reassigning = leads && !(state.adding.empty() && state.removing.empty()),
            .offline = log.failed()};
}

struct Column {
    std::string_view name;
    std::int64_t Row::* value;
    std::string_view help;
};

constexpr auto kSums = std::to_array<Column>({
    {"leadercount", &Row::leads, "Partitions that this broker leads."},
    {"underreplicatedpartitions", &Row::under_replicated,
     "Partitions led here with replicas out of sync."},
    {"underminisrpartitioncount", &Row::under_min, "Partitions led here that refuse acks=all."},
    {"atminisrpartitioncount", &Row::at_min, "Partitions led here with just min.insync.replicas."},
    {"reassigningpartitions", &Row::reassigning, "Partitions led here that are being reassigned."},
    {"offlinereplicacount", &Row::offline, "Replicas whose log directory has failed."},
});
constexpr auto kOfReplicas = std::to_array<Column>({
    {"kafka_log_log_size", &Row::size, "Bytes of a log."},
    {"kafka_log_log_logstartoffset", &Row::start, "The first offset of a log."},
    {"kafka_log_log_logendoffset", &Row::end, "The next offset of a log."},
    {"kafka_log_log_numlogsegments", &Row::segments, "Segments of a log."},
});
constexpr auto kOfLeaders = std::to_array<Column>({
    {"kafka_cluster_partition_replicascount", &Row::replicas, "Assigned replicas."},
    {"kafka_cluster_partition_insyncreplicascount", &Row::in_sync, "Size of the ISR."},
    {"kafka_cluster_partition_underreplicated", &Row::under_replicated,
     "1 with replicas out of sync."},
    {"kafka_cluster_partition_underminisr", &Row::under_min, "1 below min.insync.replicas."},
    {"kafka_cluster_partition_atminisr", &Row::at_min, "1 at min.insync.replicas."},
    {"kafka_cluster_partition_laststableoffsetlag", &Row::stable_lag,
     "The high watermark less the last stable offset."},
    // The names of kafka-exporter.
    {"kafka_topic_partition_current_offset", &Row::high_watermark, "The high watermark."},
    {"kafka_topic_partition_oldest_offset", &Row::start, "The first offset."},
    {"kafka_topic_partition_leader", &Row::leader, "The broker that leads."},
    {"kafka_topic_partition_leader_is_preferred", &Row::is_preferred,
     "1 if the first replica leads."},
    {"kafka_topic_partition_replicas", &Row::replicas, "Assigned replicas."},
    {"kafka_topic_partition_in_sync_replica", &Row::in_sync, "Size of the ISR."},
    {"kafka_topic_partition_under_replicated_partition", &Row::under_replicated,
     "1 with replicas out of sync."},
});

void write_columns(std::span<const Column> columns, const std::vector<Row>& rows,
                   runtime::MetricText& out) {
    for (const Column& column : columns) {
        out.family(column.name, column.help);
        for (const Row& row : rows) {
            out.sample(row.labels, row.*column.value);
        }
    }
}

void write_damage(const std::vector<Row>& rows, runtime::MetricText& out) {
    std::size_t count = 0;
    out.family("millrace_broker_log_damage_position_bytes",
               "The position of the first damage that was found in a segment file.");
    for (const Row& row : rows) {
        for (const log::SegmentDamage& damage : row.damage) {
            out.sample(row.labels + "," + runtime::label("file", damage.file), damage.position);
            ++count;
        }
    }
    out.single("millrace_broker_log_damaged_segments",
               "Segments in which damage was found and is not repaired.", count);
}

void write_partitions(std::vector<Row>& rows, runtime::MetricText& out) {
    std::int64_t lag_max = 0;
    std::int64_t kept_records = 0;
    for (Row& row : rows) {
        row.labels = runtime::partition_labels(row.id.topic, row.id.partition.value());
        lag_max = std::max(lag_max, row.follower_lag);
        kept_records += row.kept_records;
    }
    out.single("millrace_broker_replica_kept_records",
               "Committed offsets that followers keep although their leaders lack them.",
               kept_records);
    out.single("kafka_server_replicamanager_partitioncount", "Partitions that this broker holds.",
               rows.size());
    for (const Column& column : kSums) {
        out.single(fmt::format("kafka_server_replicamanager_{}", column.name), column.help,
                   std::ranges::count(rows, 1, column.value));
    }
    out.family("kafka_server_replicafetchermanager_maxlag",
               "Records that the follower furthest behind lacks.");
    out.sample(runtime::label("clientId", "Replica"), lag_max);
    out.family("kafka_server_fetcherlagmetrics_consumerlag", "Records that a follower lacks.");
    for (const Row& row : rows) {
        if (row.leader >= 0 && row.leads == 0) {
            const std::string fetcher = fmt::format("ReplicaFetcherThread-0-{}", row.leader);
            out.sample(runtime::label("clientId", fetcher) + "," + row.labels, row.follower_lag);
        }
    }
    out.single("kafka_server_replicamanager_partitionswithlatetransactionscount",
               "Partitions led here whose consumers wait for a transaction that should have ended.",
               std::ranges::count(rows, 1, &Row::is_late));
    write_damage(rows, out);
    write_columns(kOfReplicas, rows, out);
    std::erase_if(rows, [](const Row& row) { return row.leads == 0; });
    write_columns(kOfLeaders, rows, out);
}

struct NamedCounter {
    std::string_view name;
    TopicCounter counter;
    std::string_view help;
    bool by_topic = true;
};
constexpr auto kCounters = std::to_array<NamedCounter>({
    {"bytesin", TopicCounter::bytes_in, "Bytes of records from producers."},
    {"bytesout", TopicCounter::bytes_out, "Bytes of records to consumers."},
    {"bytesrejected", TopicCounter::bytes_rejected, "Bytes of batches above max.message.bytes."},
    {"messagesin", TopicCounter::messages_in, "Records from producers."},
    {"totalproducerequests", TopicCounter::produce_requests, "Appends to a partition."},
    {"failedproducerequests", TopicCounter::failed_produce_requests, "Appends that were refused."},
    {"totalfetchrequests", TopicCounter::fetch_requests, "Reads of a partition."},
    {"failedfetchrequests", TopicCounter::failed_fetch_requests, "Reads that failed."},
    {"replicationbytesin", TopicCounter::replication_bytes_in, "Bytes from leaders.", false},
    {"replicationbytesout", TopicCounter::replication_bytes_out, "Bytes to followers.", false},
});

// As in Kafka, the series without a topic is the total.
void write_counters(const replica::Statistics& statistics, runtime::MetricText& out) {
    std::vector<std::pair<std::string, replica::TopicCounts>> topics;
    topics.reserve(statistics.topics.size());
    for (const auto& [name, topic] : statistics.topics) {
        topics.emplace_back(runtime::label("topic", name), topic.counts);
    }
    for (const NamedCounter& named : kCounters) {
        const std::size_t place = std::to_underlying(named.counter);
        out.single(fmt::format("kafka_server_brokertopicmetrics_{}_total", named.name), named.help,
                   statistics.total[place]);
        if (named.by_topic) {
            for (const auto& [labels, counts] : topics) {
                out.sample(labels, counts[place]);
            }
        }
    }
    out.single("millrace_broker_log_repaired_segments_total",
               "Damaged segments that were repaired from another replica.",
               statistics.repaired_segments);
    out.single("kafka_server_replicamanager_isrshrinks_total",
               "Times that a leader here dropped followers from an ISR.", statistics.isr_shrinks);
    out.single("kafka_server_replicamanager_isrexpands_total",
               "Times that a leader here added followers to an ISR.", statistics.isr_expands);
    out.single("kafka_server_replicamanager_failedisrupdates_total",
               "Changes of an ISR that the controller refused.", statistics.failed_isr_updates);
}

void write_hot_partitions(const replica::Surroundings& around, runtime::MetricText& out) {
    constexpr std::ptrdiff_t kShownMax = 5;
    const auto rate = [](const kafka::BrokerLoad::Replica& row) {
        return row.recent.bytes_in + row.recent.bytes_out + row.recent.follower_bytes_out;
    };
    auto rows = around.load->report(around.loop.now(), runtime::thread_busy_time()).replicas;
    const auto end = rows.begin() + std::min(kShownMax, std::ssize(rows));
    std::ranges::partial_sort(rows, end, std::greater(), rate);
    out.family("millrace_broker_hot_partition_bytes_per_second",
               "Recent bytes from and to clients, for the five busiest replicas.");
    for (auto row = rows.begin(); row != end; ++row) {
        out.sample(runtime::partition_labels(row->topic, row->partition), rate(*row));
    }
}

struct RequestTime {
    std::string_view name;
    runtime::RecentLatency api::ApiStatistics::* latency;
    std::string_view help;
    bool splits_fetch = false;
};
// By the clock of the loop no time passes in a handler: what is measured from a request to its response is all waiting.
constexpr auto kRequestTimes = std::to_array<RequestTime>({
    {"total", &api::ApiStatistics::time, "Milliseconds from a request to its response.", true},
    {"remote", &api::ApiStatistics::time,
     "Milliseconds that a request waits for disks, replicas or news.", true},
    {"throttle", &api::ApiStatistics::throttle_time,
     "Milliseconds for which a quota mutes the client of a request.", true},
    {"local", &api::ApiStatistics::local_time,
     "Milliseconds of CPU in the handler, of a sample of the requests."},
    {"requestqueue", &api::ApiStatistics::request_queue_time,
     "Milliseconds that a request waits in a connection that is paused."},
    {"responsequeue", &api::ApiStatistics::response_queue_time,
     "Milliseconds that a response waits for earlier ones."},
});

void write_requests(const api::RequestStatistics& requests, Instant now, runtime::MetricText& out) {
    std::vector<std::pair<std::string, const api::ApiStatistics*>> apis{
        {runtime::label("request", "FetchConsumer"), &requests.consumer_fetches},
        {runtime::label("request", "FetchFollower"), &requests.follower_fetches}};
    for (const auto& [key, api] : requests.by_key) {
        apis.emplace_back(runtime::label("request", kafka::find_api(key)->name), &api);
    }
    out.family("kafka_network_requestmetrics_requests_total", "Requests taken in.");
    for (const auto& [request, api] : apis) {
        for (const auto& [version, count] : api->by_version) {
            out.sample(request + "," + runtime::label("version", std::to_string(version)), count);
        }
    }
    out.family("kafka_network_requestmetrics_errors_total", "Error codes in responses, also NONE.");
    for (const auto& [request, api] : apis) {
        for (const auto& [code, count] : api->by_error) {
            out.sample(
                request + "," + runtime::label("error", name_of(kafka::error_from_wire(code))),
                count);
        }
    }
    for (const RequestTime& time : kRequestTimes) {
        out.summary(fmt::format("kafka_network_requestmetrics_{}timems", time.name), time.help);
        for (const auto& [request, api] : apis) {
            if (time.splits_fetch ||
                (api != &requests.consumer_fetches && api != &requests.follower_fetches)) {
                out.latency(request, api->*time.latency, now);
            }
        }
    }
}

// Kafka keeps requests that wait in a purgatory for each kind.
void write_waiting(const api::RequestStatistics& requests, runtime::MetricText& out) {
    using enum kafka::ApiKey;
    const std::vector<std::pair<std::string_view, std::vector<kafka::ApiKey>>> purgatories{
        {"Produce", {produce}},
        {"Fetch", {fetch}},
        {"ShareFetch", {share_fetch}},
        {"Rebalance", {join_group, sync_group}},
        {"topic", {create_topics, create_partitions, delete_topics}},
        {"ElectLeader", {elect_leaders}}};
    for (const char* name : {"purgatorysize", "numdelayedoperations"}) {
        out.family(fmt::format("kafka_server_delayedoperationpurgatory_{}", name),
                   "Requests that wait for their response.");
        for (const auto& [operation, keys] : purgatories) {
            std::int64_t waiting = 0;
            for (const kafka::ApiKey key : keys) {
                const auto api = requests.by_key.find(std::to_underlying(key));
                waiting += api == requests.by_key.end() ? 0 : api->second.under_way();
            }
            out.sample(runtime::label("delayedOperation", operation), waiting);
        }
    }
}

void write_transactions(const txn::Coordinator& coordinator, WallTime now,
                        runtime::MetricText& out) {
    std::size_t ids = 0;
    std::size_t ongoing = 0;
    std::size_t completing = 0;
    std::int64_t oldest_ms = 0;
    coordinator.for_each([&](const std::string&, const txn::Transaction& transaction) {
        ++ids;
        ongoing += transaction.state == txn::State::ongoing;
        completing += transaction.is_prepared();
        if (transaction.is_open()) {
            oldest_ms = std::max(oldest_ms, now.millis - transaction.started_ms);
        }
    });
    out.single("millrace_broker_transactional_ids", "Transactional ids served here.", ids);
    out.single("millrace_broker_transactions_ongoing", "Transactions begun and not ended.",
               ongoing);
    out.single("millrace_broker_transactions_completing",
               "Transactions whose markers are being written.", completing);
    out.single("millrace_broker_transaction_oldest_seconds", "Age of the oldest open transaction.",
               static_cast<double>(oldest_ms) / 1000);
}

// Visits each partition once, because the time goes into cache misses.
// A transaction is late when its producer has been silent for longer than any coordinator waits (KIP-664).
std::vector<Row> read_rows(const api::Services& services) {
    constexpr Duration kGrace = 300s;
    const std::int64_t late_before =
        services.loop.wall_now().millis -
        to_millis(services.config.values().transaction_timeout_max + kGrace);
    const auto is_late = [late_before](const log::ProducerEntry& producer) {
        return producer.transaction_first_offset && producer.last_timestamp > 0 &&
               producer.last_timestamp < late_before;
    };
    std::vector<Row> rows;
    rows.reserve(services.replicas.size());
    for (const replica::Partition* partition : services.replicas.all()) {
        Row& row = rows.emplace_back(row_of(*partition));
        row.is_late = row.leads != 0 && row.stable_lag > 0 &&
                      std::ranges::any_of(
                          partition->log().producers().producers() | std::views::values, is_late);
        row.damage = partition->log().damage();
    }
    return rows;
}

}  // namespace

LongSeries write_service_metrics(const api::Services& services, runtime::MetricText& out) {
    write_requests(services.requests, services.loop.now(), out);
    write_waiting(services.requests, out);
    write_hot_partitions(services.replicas.surroundings(), out);
    write_queue_metrics(services.queues, out);
    write_group_metrics(services.groups.core(), out);
    write_transactions(services.transactions.core(), services.loop.wall_now(), out);
    out.single("kafka_server_fetchsessioncache_numincrementalfetchsessions", "Fetch sessions.",
               services.fetch_sessions.size());
    out.single("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
               "Partitions of all fetch sessions.", services.fetch_sessions.partitions());
    return [rows = read_rows(services),
            statistics = services.replicas.statistics()](runtime::MetricText& rest) mutable {
        write_partitions(rows, rest);
        write_counters(statistics, rest);
    };
}

}  // namespace millrace::broker::server
