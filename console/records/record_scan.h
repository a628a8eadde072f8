// Chooses one page of records from the partitions of a topic. Pure.
//
// Records are ordered by time, but those of one partition always by offset. The scan holds no more
// than one page, however many records it reads. A backward scan reads growing windows of offsets,
// because a log can only be fetched forward.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "console/call.h"
#include "console/kafka_client.h"
#include "console/records/field_filter.h"
#include "console/records/record_forms.h"
#include "console/records/transaction_marks.h"
#include "lib/kafka/record.h"

namespace millrace::console {

// A cursor has one offset for each partition. kUnknown marks a partition that could not be located
// when paging began, and stands for Extent::at_time: the offset at the start time, or else the end.
std::string cursor_text(const std::vector<std::int64_t>& offsets);
std::optional<std::vector<std::int64_t>> parse_cursor(std::string_view text);

struct ScanOptions {
    // The values of the parameter `from`, and `one` for the record at the offset `at`.
    enum class From { newest, oldest, offset, time, cursor, before, live, one };
    // The values of the parameter `export`. Each record of an export is a line of the file.
    enum class Export { none, jsonl, csv };

    From from = From::newest;
    std::int64_t at = 0;
    std::vector<std::int64_t> cursor;
    std::string filter;
    std::size_t limit = 1;
    bool as_hex = false;
    std::optional<FieldFilter> where;
    Export exported = Export::none;
    std::string topic;
    RecordDecoder::Find find_schema;
};

class RecordScan {
 public:
    // A cursor for more partitions would not fit into an address.
    static constexpr std::size_t kPartitionsMax = 512;
    static constexpr std::size_t kInflatedBytesMax = 16 << 20;
    static constexpr int kEmptyFetchesMax = 3;
    // The scan hurries after so much work of decoding and filtering, which is counted in bytes. In
    // one fetch each partition has a share of it, so that the loop is not held up.
    static constexpr std::size_t kWorkBudget = 8 << 20;
    static constexpr std::size_t kExportedBytesMax = 4 << 20;
    static constexpr std::size_t kExportedHeadersMax = 100'000;

    RecordScan(ScanOptions options, const std::vector<Extent>& extents);
    RecordScan(const RecordScan&) = delete;
    RecordScan& operator=(const RecordScan&) = delete;
    ~RecordScan();

    // The partitions of this leader that have more to read, and their offsets.
    std::vector<kafka::FetchRequest::Topic::Partition> wanted(std::int32_t leader) const;
    // Whether the partition's next fetch can be read_committed, which names the aborted transactions.
    bool is_stable(std::int32_t partition);
    // Takes the bytes that were fetched from the wanted offset. Returns whether it has advanced or
    // has stopped at a record whose schema the decoder awaits.
    // `aborted` is null unless the fetch was read_committed.
    bool take(std::int32_t partition, BytesView records,
              const AbortedTransactions* aborted = nullptr);
    // Notes a fetch without records and without an error. It is repeated before the page warns.
    void take_nothing(std::int32_t partition);
    void abandon(std::int32_t partition, const std::string& why);
    // Ends the scan as soon as that leaves no gap in the page.
    void hurry() { x_is_hurried = true; }
    void answer(Call& call);
    RecordDecoder& decoder() { return x_decoder; }

 private:
    struct Lane {
        Extent extent;
        std::int64_t origin = kUnknown;  // where the scan began
        std::int64_t floor = 0;          // where a backward scan ends
        std::int64_t begin = 0;          // of the window
        std::int64_t next = 0;
        std::int64_t stop = 0;  // the end of the window
        // The offset at which the next page starts because a record did not fit into this one.
        std::int64_t overflow = kUnknown;
        std::int64_t time = INT64_MIN;  // the sort key of the last record
        std::int64_t time_max = INT64_MAX;
        std::int64_t first_time = INT64_MAX;  // in the window
        std::size_t window_bytes = 0;
        int empty_fetches = 0;  // since the last one that advanced
        bool is_done = false;
        std::vector<std::int64_t> unexamined;  // the offsets on which the filter could not decide
    };
    using Key = std::tuple<std::int64_t, std::int32_t, std::int64_t>;  // time, partition, offset

    bool is_backward() const;
    std::int64_t start_of(std::size_t index) const;
    Lane open_lane(const Extent& extent, std::size_t index, std::size_t lanes) const;
    Lane* find(std::int32_t partition);
    Status take_batches(Lane& lane, BytesView bytes, const AbortedTransactions* aborted);
    void take_batch(Lane& lane, const kafka::BatchView& batch, const char* transaction);
    void take_record(Lane& lane, const kafka::Record& record, const char* transaction = nullptr);
    bool goes_on(const Lane& lane) const;
    void examine(Lane& lane, const kafka::Record& record, const char* transaction);
    void add_to_page(const Lane& lane, const ShownRecord& shown);
    void drop_farthest();
    void hold_back();
    void end_window(Lane& lane);

    ScanOptions x_options;
    RecordDecoder x_decoder;
    std::vector<Lane> x_lanes;
    std::map<Key, std::unique_ptr<nlohmann::json>> x_page;
    std::vector<std::string> x_warnings;
    std::map<Key, std::string> x_problems;  // of the records in the page that are not decoded
    std::int64_t x_scanned = 0;
    std::int64_t x_dropped = 0;
    std::size_t x_bytes_left = 0;  // that the present call of take may still inflate
    std::size_t x_work = 0;
    std::size_t x_work_limit = 0;      // at which the present call of take ends
    std::size_t x_exported_bytes = 0;  // in the page
    bool x_awaits_schema = false;      // in the present call of take
    bool x_is_hurried = false;
};

}  // namespace millrace::console
