#include "console/records/record_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <set>

#include "console/records/record_scan.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

constexpr Duration kScanTime = 400ms;
constexpr Duration kScanTimeMax = 5s;
constexpr std::int64_t kRecordsMax = 200;
constexpr std::int64_t kExportedRecordsMax = 5000;
constexpr std::int32_t kFetchBytes = 1 << 20;
// A broker waits only if it has no records at hand, as when it reads them from remote storage.
constexpr std::int32_t kFetchWaitMs = 500;
constexpr std::int32_t kPartitionBytesMin = 64 << 10;

// Fails the call if it returns nothing.
std::optional<ScanOptions> scan_options(Call& call, bool is_single) {
    using From = ScanOptions::From;
    constexpr auto kOrigins = std::to_array<std::string_view>(
        {"newest", "oldest", "offset", "time", "cursor", "before", "live"});
    const auto refuse = [&call](const std::string& message) {
        call.fail(Trouble::invalid, message);
        return std::nullopt;
    };
    ScanOptions options{.as_hex = call.text("format") == "hex", .topic = call.text("topic")};
    if (is_single) {
        options.from = From::one;
        options.at = call.number("offset");
        return call.has("partition") && call.has("offset")
                   ? std::optional(options)
                   : refuse("A record is named by its topic, partition and offset.");
    }
    const auto* const origin =
        call.has("from") ? std::ranges::find(kOrigins, call.text("from")) : kOrigins.begin();
    if (origin == kOrigins.end()) {
        return refuse(
            "Records are read from newest, oldest, offset, time, cursor, before or live.");
    }
    options.from = static_cast<From>(origin - kOrigins.begin());
    options.at = call.number("at");
    options.filter = call.text("q");
    if (!unicode::trim_spaces(call.text("where")).empty()) {
        auto where = parse_field_filter(call.text("where"));
        if (!where) {
            return refuse("The filter by field cannot be read: " + where.error().message + ".");
        }
        options.where = std::move(*where);
    }
    if (call.has("export")) {
        if (call.text("export") != "jsonl" && call.text("export") != "csv") {
            return refuse("Records are exported as jsonl or as csv.");
        }
        options.exported =
            call.text("export") == "csv" ? ScanOptions::Export::csv : ScanOptions::Export::jsonl;
    }
    options.limit = static_cast<std::size_t>(
        std::clamp<std::int64_t>(call.number("limit", Call::kPageSize), 1,
                                 call.has("export") ? kExportedRecordsMax : kRecordsMax));
    if ((options.from == From::offset || options.from == From::time) && options.at < 0) {
        return refuse("Give the offset or the time at which to start.");
    }
    if (options.from >= From::cursor) {
        auto cursor = parse_cursor(call.text("cursor"));
        if (!cursor) {
            return refuse(
                "The address of this page of records is incomplete. Start from the newest or the oldest records.");
        }
        options.cursor = std::move(*cursor);
    }
    return options;
}

}  // namespace

// Fetches from every leader, one request at a time, and answers the call when all have finished.
class RecordReader::Job : public std::enable_shared_from_this<Job> {
 public:
    Job(RecordReader& reader, CallPtr call, ScanOptions options, const std::vector<Extent>& extents)
        : x_reader(reader),
          x_running(reader.x_running),
          x_call(std::move(call)),
          x_scan(std::move(options), extents),
          x_began(reader.x_loop.now()) {}

    void start(const std::set<std::int32_t>& leaders) {
        x_open = leaders.size();
        for (const std::int32_t leader : leaders) {
            fetch(leader);
        }
    }

 private:
    void fetch(std::int32_t leader) {
        const Duration taken = x_reader.x_loop.now() - x_began - x_waited;
        if (taken > kScanTime) {
            x_scan.hurry();
        }
        if (taken > kScanTimeMax) {
            abandon(leader, "Reading them takes too long.");
        }
        kafka::FetchRequest request{
            .max_wait_ms = kFetchWaitMs, .min_bytes = 1, .max_bytes = kFetchBytes};
        request.topics.push_back(
            {.topic = x_call->text("topic"), .partitions = x_scan.wanted(leader)});
        auto& partitions = request.topics[0].partitions;
        if (partitions.empty()) {
            if (--x_open == 0) {
                x_scan.answer(*x_call);
            }
            return;
        }
        // A request has one isolation level, so the partitions beyond their stable offset come later.
        const auto is_stable = [this](const auto& one) { return x_scan.is_stable(one.partition); };
        const bool is_committed = std::ranges::any_of(partitions, is_stable);
        if (is_committed) {
            std::erase_if(partitions, std::not_fn(is_stable));
            request.isolation_level = 1;
        }
        for (auto& partition : partitions) {
            partition.partition_max_bytes = std::max(
                kFetchBytes / static_cast<std::int32_t>(partitions.size()), kPartitionBytesMin);
        }
        const std::int32_t first = partitions[0].partition;
        constexpr kafka::VersionRange kWithTopicNames{4, 12};
        x_reader.x_link.ask(kafka::BrokerId(leader), std::move(request), kWithTopicNames,
                            [=, this, self = shared_from_this()](
                                const kafka::FetchResponse* response, const Trouble& trouble) {
                                trouble ? abandon(leader, trouble.message)
                                        : take(*response, leader, first, is_committed);
                                load_schemas(leader);
                            });
    }

    void load_schemas(std::int32_t leader) {
        const Instant asked_at = x_reader.x_loop.now();
        runtime::CountDown open;
        for (const registry::SchemaQuery& query : x_scan.decoder().awaited()) {
            if (x_waited >= SchemaSource::kPatience) {
                x_scan.decoder().provide(query, fail(Errc::timed_out, "the registry is slow"));
                continue;
            }
            x_reader.x_schemas->load(query,
                                     [this, query, done = open.add()](RecordDecoder::Found schema) {
                                         x_scan.decoder().provide(query, std::move(schema));
                                         done();
                                     });
        }
        std::move(open).wait([=, this, before = x_waited, self = shared_from_this()] {
            // The leaders wait side by side, so their times do not add up.
            x_waited = std::max(x_waited, before + (x_reader.x_loop.now() - asked_at));
            fetch(leader);
        });
    }

    void abandon(std::int32_t leader, const std::string& why) {
        for (const auto& partition : x_scan.wanted(leader)) {
            x_scan.abandon(partition.partition, why);
        }
    }

    void take(const kafka::FetchResponse& response, std::int32_t leader, std::int32_t first,
              bool is_committed) {
        const AbortedTransactions none;
        bool has_advanced = false;
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                const Trouble trouble = kafka_trouble(partition.error_code);
                if (trouble && trouble.kind == Trouble::denied) {
                    x_call->fail(needing("Read on the topic " + x_call->text("topic"), trouble));
                }
                if (trouble) {
                    x_scan.abandon(partition.partition_index, trouble.message);
                }
                const auto& aborted =
                    partition.aborted_transactions ? *partition.aborted_transactions : none;
                has_advanced |= x_scan.take(partition.partition_index, partition.records.bytes,
                                            is_committed ? &aborted : nullptr);
            }
        }
        if (has_advanced) {
            return;
        }
        // Only the first partition is sure to get a batch, however large that is.
        if (response.throttle_time_ms > 0) {
            abandon(leader, "The console has exceeded its quota.");
        } else {
            x_scan.take_nothing(first);
        }
    }

    RecordReader& x_reader;
    std::shared_ptr<bool> x_running;
    CallPtr x_call;
    RecordScan x_scan;
    Instant x_began;
    Duration x_waited{};  // for the registry
    std::size_t x_open = 0;
};

RecordReader::RecordReader(runtime::Loop& loop, runtime::Network& network, KafkaClient& link,
                           const std::optional<registry::ClientSettings>& registry)
    : x_loop(loop), x_link(link) {
    if (registry) {
        x_schemas.emplace(loop, network, *registry);
    }
}

void RecordReader::read(const CallPtr& call, bool is_single) {
    std::optional<ScanOptions> options = scan_options(*call, is_single);
    if (!options) {
        return;
    }
    if (x_schemas) {
        options->find_schema = [this](const registry::SchemaQuery& query) {
            return x_schemas->find(query);
        };
    }
    // With a cursor, `at` is the time at which paging began, if it began at a time.
    const bool needs_time = options->from == ScanOptions::From::time ||
                            std::ranges::count(options->cursor, kUnknown) > 0;
    const std::int64_t time = needs_time ? options->at : kUnknown;
    x_link.locate(
        call, call->text("topic"), call->number("partition"), time,
        [this, call, options](std::vector<Extent>& extents) {
            if (x_running.use_count() > kScansMax) {
                return call->fail(Trouble::busy,
                                  "The console is reading records for too many pages. Try again.");
            }
            if (extents.size() > RecordScan::kPartitionsMax) {
                return call->fail(
                    Trouble::invalid,
                    fmt::format("The topic has more than {} partitions. Choose one of them.",
                                RecordScan::kPartitionsMax));
            }
            if (options->cursor.size() > extents.size()) {
                return call->fail(
                    Trouble::invalid,
                    "This page belongs to other partitions. Start from the newest or the oldest records.");
            }
            const auto leaders = to_set<std::int32_t>(extents, &Extent::leader);
            std::make_shared<Job>(*this, call, *options, extents)->start(leaders);
        });
}

}  // namespace millrace::console
