#include "console/records/record_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "lib/kafka/message_set.h"

namespace millrace::console {
namespace {

using nlohmann::json;
using From = ScanOptions::From;

constexpr std::int64_t kFirstWindowMax = 8;
constexpr std::int64_t kWindowGrowth = 4;
constexpr std::size_t kWindowBytes = 2 << 20;
// A record that fails to decode costs time too, however short it is.
constexpr std::size_t kWorkOfProblem = 256;

std::size_t exported_size(const json& record) {
    return record.is_string() ? record.get_ref<const std::string&>().size() : 0;
}

}  // namespace

std::string cursor_text(const std::vector<std::int64_t>& offsets) {
    std::string text;
    for (const std::int64_t offset : offsets) {
        text += fmt::format("{}{:x}", text.empty() ? "" : ".", std::max(offset, kUnknown));
    }
    return text;
}

std::optional<std::vector<std::int64_t>> parse_cursor(std::string_view text) {
    std::vector<std::int64_t> offsets;
    for (const std::string_view part : split_text(text, '.', RecordScan::kPartitionsMax)) {
        const auto offset = parse_integer<std::int64_t>(part, 16);
        if (!offset || *offset < kUnknown) {
            return std::nullopt;
        }
        offsets.push_back(*offset);
    }
    return offsets;
}

RecordScan::RecordScan(ScanOptions options, const std::vector<Extent>& extents)
    : x_options(std::move(options)), x_decoder(x_options.topic, x_options.find_schema) {
    x_options.filter = lower_case(x_options.filter);
    for (const Extent& extent : extents) {
        x_lanes.push_back(open_lane(extent, x_lanes.size(), extents.size()));
        if (extent.trouble) {
            abandon(extent.partition, extent.trouble.message);
        } else if (const std::int64_t given = start_of(x_lanes.size() - 1);
                   x_options.from == From::cursor && given >= 0 && given < extent.start) {
            x_warnings.push_back(fmt::format(
                "The offsets {} to {} of partition {} were deleted before they were read.", given,
                extent.start - 1, extent.partition));
        }
    }
}

RecordScan::~RecordScan() = default;

bool RecordScan::is_backward() const {
    return x_options.from == From::newest || x_options.from == From::before ||
           x_options.from == From::live;
}

// The offset that the options name for a partition, or kUnknown if only its leader can tell.
std::int64_t RecordScan::start_of(std::size_t index) const {
    switch (x_options.from) {
        case From::oldest:
            return 0;
        case From::offset:
        case From::one:
            return x_options.at;
        case From::cursor:
        case From::before:
        case From::live:
            // A partition that was added since the cursor was made has only new records.
            return index < x_options.cursor.size() ? x_options.cursor[index] : 0;
        case From::newest:
        case From::time:
            break;
    }
    return kUnknown;
}

RecordScan::Lane RecordScan::open_lane(const Extent& extent, std::size_t index,
                                       std::size_t lanes) const {
    const From from = x_options.from;
    const std::int64_t given = start_of(index);
    Lane lane{.extent = extent};
    if (extent.trouble) {
        lane.origin = lane.floor = lane.next = lane.stop = given;
        return lane;
    }
    const std::int64_t located = extent.at_time < 0 ? extent.end : extent.at_time;
    const std::int64_t resumed = std::clamp(given < 0 ? located : given, extent.start, extent.end);
    if (is_backward()) {
        lane.origin = lane.stop = from == From::before ? resumed : extent.end;
        lane.floor = from == From::live ? resumed : extent.start;
        const auto share = static_cast<std::int64_t>(x_options.limit / lanes) + 1;
        // A window cannot be interrupted, and these scans must not run out of work for decoding.
        const bool is_careful = x_options.where || x_options.exported != ScanOptions::Export::none;
        lane.begin = lane.next =
            std::max(lane.floor, lane.stop - (is_careful ? 1 : std::min(share, kFirstWindowMax)));
    } else {
        lane.origin = lane.next = resumed;
        lane.stop = from != From::one
                        ? extent.end
                        : lane.next + (lane.next == x_options.at && lane.next < extent.end);
    }
    lane.is_done = lane.next >= lane.stop;
    return lane;
}

RecordScan::Lane* RecordScan::find(std::int32_t partition) {
    const auto found = std::ranges::find(x_lanes, partition,
                                         [](const Lane& lane) { return lane.extent.partition; });
    return found == x_lanes.end() ? nullptr : &*found;
}

std::vector<kafka::FetchRequest::Topic::Partition> RecordScan::wanted(std::int32_t leader) const {
    std::vector<kafka::FetchRequest::Topic::Partition> partitions;
    for (const Lane& lane : x_lanes) {
        // In a hurry, a partition is still read until the page has seen something of it.
        const bool has_begun = is_backward() ? lane.stop < lane.origin && lane.next == lane.begin
                                             : lane.next > lane.origin;
        const bool may_pause = x_is_hurried && has_begun && lane.empty_fetches == 0;
        if (lane.extent.leader == leader && !lane.is_done && !may_pause) {
            partitions.push_back({.partition = lane.extent.partition, .fetch_offset = lane.next});
        }
    }
    return partitions;
}

void RecordScan::abandon(std::int32_t partition, const std::string& why) {
    Lane* const lane = find(partition);
    if (lane == nullptr) {
        return;
    }
    lane->is_done = true;
    x_warnings.push_back(fmt::format("Records of partition {} are missing. {}", partition, why));
    if (!is_backward() || x_options.exported == ScanOptions::Export::none) {
        return;
    }
    // The next page reads the unfinished window again, and a file must not have its records twice.
    std::erase_if(x_page, [&](const auto& entry) {
        const bool is_unfinished =
            std::get<1>(entry.first) == partition && std::get<2>(entry.first) < lane->stop;
        if (is_unfinished) {
            x_exported_bytes -= exported_size(*entry.second);
            x_problems.erase(entry.first);
        }
        return is_unfinished;
    });
}

void RecordScan::take_nothing(std::int32_t partition) {
    Lane* const lane = find(partition);
    if (lane == nullptr || lane->is_done || ++lane->empty_fetches < kEmptyFetchesMax) {
        return;
    }
    const std::string why =
        "Its leader does not return them. They may be in remote storage that is slow, or compacted away.";
    // Compaction can empty the end of a log, which must not hide the records before it.
    const bool is_at_tail =
        is_backward() && lane->origin == lane->extent.end && lane->time_max == INT64_MAX;
    if (!is_at_tail) {
        return abandon(partition, why);
    }
    if (lane->empty_fetches == kEmptyFetchesMax) {
        x_warnings.push_back(
            fmt::format("Records of partition {} may be missing. {}", partition, why));
    }
    lane->next = lane->stop;
    end_window(*lane);
}

bool RecordScan::is_stable(std::int32_t partition) {
    const Lane* const lane = find(partition);
    // After an empty fetch, the next batch may lie beyond the last stable offset.
    return lane != nullptr && lane->next < lane->extent.stable && lane->empty_fetches == 0;
}

bool RecordScan::take(std::int32_t partition, BytesView records,
                      const AbortedTransactions* aborted) {
    Lane* const lane = find(partition);
    if (lane == nullptr || lane->is_done) {
        return lane != nullptr;
    }
    const std::int64_t before = lane->next;
    x_bytes_left = kInflatedBytesMax;
    x_work_limit = x_work + kWorkBudget / std::max<std::size_t>(x_lanes.size(), 4);
    x_awaits_schema = false;
    Status status;
    while (status && !records.empty() && x_bytes_left > 0) {
        const kafka::FormatRun run = kafka::first_format_run(records);
        records = records.subspan(run.bytes.size());
        if (!run.is_message_set) {
            status = take_batches(*lane, run.bytes, aborted);
            continue;
        }
        kafka::MessageSetReader messages(run.bytes, kInflatedBytesMax);
        while (x_bytes_left > 0 && lane->next < lane->stop && goes_on(*lane) && messages.next()) {
            take_record(*lane, messages.record());
        }
        status = messages.status();
    }
    // Damage behind the record that waits is met again by the next fetch.
    status = x_awaits_schema ? Status() : status;
    const bool has_advanced = x_awaits_schema || lane->next > before || !status;
    if (has_advanced) {
        lane->empty_fetches = 0;
    }
    if (!status) {
        abandon(partition,
                fmt::format("Offset {} cannot be read: {}.", lane->next, status.error().message));
    } else if (lane->next >= lane->stop) {
        end_window(*lane);
    }
    return has_advanced;
}

Status RecordScan::take_batches(Lane& lane, BytesView bytes, const AbortedTransactions* aborted) {
    const TransactionMarks marks(bytes, aborted, lane.extent.end);
    kafka::BatchReader batches(bytes);
    while (x_bytes_left > 0 && lane.next < lane.stop && goes_on(lane) && batches.next()) {
        const kafka::BatchView& batch = batches.batch();
        const std::int64_t base = batch.base_offset().value();
        if (!batch.checksum_holds() || base < 0 || base > INT64_MAX / 2) {
            return fail(Errc::malformed, "the batch is damaged");
        }
        if (!batch.is_control()) {
            take_batch(lane, batch, marks.outcome_of(batch));
        }
        // The last offsets of a batch may have been compacted away. After an interruption, the
        // next fetch continues within the batch.
        if (!x_awaits_schema && x_work < x_work_limit) {
            lane.next = std::clamp(batch.next_offset().value(), lane.next, lane.stop);
        }
    }
    return batches.status();
}

void RecordScan::take_batch(Lane& lane, const kafka::BatchView& batch, const char* transaction) {
    auto reader = kafka::RecordReader::open(batch, kInflatedBytesMax);
    while (reader && goes_on(lane) && reader->next()) {
        take_record(lane, reader->record(), transaction);
    }
    // The records behind a batch that is too large or malformed can still be read.
    if (const Status read = reader ? reader->status() : fail(reader.error()); !read) {
        x_warnings.push_back(fmt::format("The batch at offset {} of partition {} is left out: {}.",
                                         batch.base_offset().value(), lane.extent.partition,
                                         read.error().message));
        x_bytes_left = 0;
    }
}

bool RecordScan::goes_on(const Lane& lane) const {
    return !lane.is_done && x_work < x_work_limit;
}

void RecordScan::take_record(Lane& lane, const kafka::Record& record, const char* transaction) {
    const std::size_t size = kafka::record_size_max(record);
    if (record.offset < lane.next) {
        return;
    }
    if (record.offset >= lane.stop) {
        lane.next = x_awaits_schema ? lane.next : lane.stop;
        x_bytes_left = 0;
        return;
    }
    x_bytes_left -= std::min(size, x_bytes_left);
    // The records behind one that waits are only searched for further schemas to ask for.
    x_awaits_schema |= !x_decoder.prepare(record);
    if (x_awaits_schema) {
        return;
    }
    lane.window_bytes += size;
    lane.next = record.offset + 1;
    lane.time = std::min(std::max(lane.time, record.timestamp), lane.time_max);
    lane.first_time = std::min(lane.first_time, lane.time);
    ++x_scanned;
    examine(lane, record, transaction);
}

void RecordScan::examine(Lane& lane, const kafka::Record& record, const char* transaction) {
    const std::int32_t partition = lane.extent.partition;
    const std::size_t decoded_before = x_decoder.work();
    const RecordMeaning meaning = x_decoder.decode(record);
    std::size_t work = x_decoder.work() - decoded_before;
    work += meaning.key.problem.empty() && meaning.value.problem.empty() ? 0 : kWorkOfProblem;
    Match match = match_text(x_options.filter, record, meaning);
    if (x_options.where && match != Match::no) {
        match = std::min(match, match_fields(*x_options.where, partition, record, meaning));
        work += kafka::record_size_max(record) + meaning.value.json.size();
    }
    lane.window_bytes += work;
    x_work += work;
    x_is_hurried |= x_work > kWorkBudget;
    if (match == Match::unknown) {
        lane.unexamined.push_back(record.offset);
    } else if (match == Match::yes) {
        add_to_page(lane, {x_options.topic, partition, record, meaning, transaction});
    }
}

void RecordScan::add_to_page(const Lane& lane, const ShownRecord& shown) {
    using Export = ScanOptions::Export;
    const std::int64_t offset = shown.record.offset;
    // A small record may fit where a large one did not, but it belongs to the next page too.
    if (is_backward() && offset < lane.overflow) {
        ++x_dropped;
        return;
    }
    if (x_options.exported != Export::none && shown.record.headers.size() > kExportedHeadersMax) {
        x_warnings.push_back(fmt::format(
            "The record at offset {} of partition {} is left out, because it has more than {} headers.",
            offset, shown.partition, kExportedHeadersMax));
        return;
    }
    json form = x_options.exported == Export::none
                    ? record_json(shown, x_options.from == From::one, x_options.as_hex)
                    : json(x_options.exported == Export::csv ? csv_line(shown) : json_line(shown));
    for (const Meaning* const part : {&shown.meaning.key, &shown.meaning.value}) {
        if (!part->problem.empty()) {
            x_problems[{lane.time, shown.partition, offset}] = part->problem;
        }
    }
    x_exported_bytes += exported_size(form);
    x_page[{lane.time, shown.partition, offset}] = std::make_unique<json>(std::move(form));
    while (x_page.size() > (x_exported_bytes > kExportedBytesMax ? 1 : x_options.limit)) {
        drop_farthest();
    }
}

// Leaves the record that is farthest from the start of the scan to the next page.
void RecordScan::drop_farthest() {
    const auto dropped = is_backward() ? x_page.begin() : std::prev(x_page.end());
    const auto [time, loser, offset] = dropped->first;
    x_exported_bytes -= exported_size(*dropped->second);
    x_problems.erase(dropped->first);
    x_page.erase(dropped);
    ++x_dropped;
    Lane& other = *find(loser);
    if (is_backward()) {
        other.overflow = std::max(other.overflow, offset + 1);
    } else {
        other.overflow = other.overflow < 0 ? offset : std::min(other.overflow, offset);
        other.is_done = true;
    }
}

// A partition that was not read to its end may still have records that belong before those of
// other partitions. So the page ends at the time that all such partitions have reached.
void RecordScan::hold_back() {
    for (const Lane& lane : x_lanes) {
        while (!lane.is_done && !x_page.empty() &&
               (is_backward() ? std::get<0>(x_page.begin()->first) < lane.time_max
                              : std::get<0>(x_page.rbegin()->first) > lane.time)) {
            drop_farthest();
        }
    }
}

void RecordScan::end_window(Lane& lane) {
    if (!is_backward()) {
        lane.is_done = true;
        return;
    }
    const std::int64_t width = lane.stop - lane.begin;
    const auto room =
        static_cast<std::int64_t>(kWindowBytes / std::max<std::size_t>(lane.window_bytes, 1));
    const std::int64_t growth =
        width < INT64_MAX / kWindowGrowth ? std::clamp<std::int64_t>(room, 1, kWindowGrowth) : 1;
    lane.stop = lane.begin;
    lane.begin = lane.next = std::max(lane.floor, lane.stop - width * growth);
    lane.is_done = lane.overflow >= 0 || lane.stop <= lane.floor;
    lane.time_max = std::min(lane.time_max, lane.first_time);
    lane.time = INT64_MIN;
    lane.window_bytes = 0;
}

void RecordScan::answer(Call& call) {
    for (const std::string& warning : x_warnings) {
        call.warn(warning);
    }
    if (x_options.from == From::one) {
        if (!x_page.empty()) {
            return call.answer({{"record", *x_page.begin()->second}});
        }
        return x_warnings.empty()
                   ? call.fail(
                         Trouble::not_found,
                         fmt::format(
                             "There is no record at offset {}. It may have been deleted or compacted, or the offset may hold "
                             "a transaction marker. The partition starts at {} and ends at {}.",
                             x_options.at, x_lanes[0].extent.start, x_lanes[0].extent.end))
                   : call.fail(Trouble::failed, x_warnings[0]);
    }
    // A live view never returns to the records that it leaves out.
    if (x_options.from != From::live) {
        hold_back();
    }
    json records = json::array();
    for (const auto& [key, record] : x_page) {
        records.push_back(std::move(*record));
    }
    std::vector<std::int64_t> later;
    std::vector<std::int64_t> earlier;
    bool has_earlier = false;
    bool is_at_end = true;
    std::int64_t unexamined = 0;
    auto skipped = static_cast<double>(x_dropped);
    for (const Lane& lane : x_lanes) {
        later.push_back(is_backward()        ? lane.origin
                        : lane.overflow >= 0 ? lane.overflow
                                             : lane.next);
        earlier.push_back(is_backward() ? std::max(lane.stop, lane.overflow) : lane.origin);
        unexamined += std::ranges::count_if(lane.unexamined, [&](std::int64_t offset) {
            return offset >= earlier.back() && offset < later.back();
        });
        if (!lane.extent.trouble) {
            has_earlier |= earlier.back() > lane.extent.start;
            is_at_end &= later.back() >= lane.extent.end;
            skipped += static_cast<double>(lane.stop - lane.floor);
        }
    }
    call.answer({{"records", records},
                 {"cursor", cursor_text(later)},
                 {"earlier", has_earlier ? std::optional(cursor_text(earlier)) : std::nullopt},
                 {"at_end", is_at_end},
                 {"scanned", x_scanned},
                 {"unexamined", unexamined},
                 {"undecoded", x_problems.size()},
                 {"undecoded_reason", x_problems.empty() ? "" : x_problems.begin()->second},
                 {"head", x_options.exported == ScanOptions::Export::csv ? kCsvHead : ""},
                 {"skipped", x_options.from == From::live ? skipped : 0.0}});
}

}  // namespace millrace::console
