#include "broker/log/partition/record_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/look_up.h"
#include "lib/base/limited_log.h"
#include "lib/runtime/lent_file.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kRemoteReadBytesMin = 1 << 20;  // the bucket is read in blocks
constexpr int kEmptySegmentsMax = 1000;                 // that one read passes
constexpr std::size_t kEmptyHeadersWindow = 4096;
constexpr std::uint32_t kVerifiedOnLoopMax = 16 << 10;  // bytes of one read
constexpr Duration kParkedFor = 5s;
constexpr std::size_t kParkedReadsMax = 8;
constexpr std::size_t kListedBatchesMax = 8192;
constexpr std::size_t kListingWindow = 4096;
constexpr std::uint32_t kTinyReadBytesMax = 8 << 10;
constexpr std::uint32_t kCopiedReadBytesMax = 64 << 10;
constexpr std::uint64_t kLargeReadBytes = 256 << 10;

// A batch without records is only a header, so nearly all other stretches are told by their size.
bool may_have_no_records(std::uint64_t bytes) {
    return bytes % kBatchHeaderBytes == 0;
}

Result<bool> has_no_records(const ReadResult& read) {
    if (read.size == 0 || !may_have_no_records(read.size)) {
        return false;
    }
    BatchCursor walk(read.file, read.position, read.position + read.size, kEmptyHeadersWindow);
    while (const auto header = TRY(walk.next_intact())) {
        if (header->magic < 2 || header->record_count > 0 || header->size > kBatchHeaderBytes) {
            return false;
        }
    }
    return walk.at_end();
}

Result<ReadResult> find_stretch(LogView& view, const RecordRequest& request) {
    ReadRequest range = request.range;
    ReadResult read = TRY(view.read(range));
    for (int passed = 0; request.skips_empty_batches && passed < kEmptySegmentsMax &&
                         read.end_offset < range.upper_bound && TRY(has_no_records(read));
         ++passed) {
        range.offset = read.end_offset;
        ReadResult next = TRY(view.read(range));
        if (next.size == 0) {
            break;
        }
        read = std::move(next);
    }
    return read;
}

// A read from this offset on may pass gaps and empty batches, but ends in the returned segment.
std::int64_t last_segment_needed(LogParts& log, std::int64_t offset) {
    auto at = log.segments().floor(offset);
    for (int passed = 0; passed < kEmptySegmentsMax && std::next(at) != log.segments().end();
         ++passed) {
        if (!may_have_no_records((++at)->second->size())) {
            break;
        }
    }
    return at->first;
}

// Where no repair is possible, consumers pass over segments that were removed from the middle of a
// stopped log, as in Kafka. Those stay damaged, so the files can still be put back.
std::int64_t pass_removed_segments(LogParts& log, std::int64_t offset) {
    const SegmentSet& segments = log.segments();
    if (!log.life().is_only_replica() || log.config().has_remote_storage) {
        return offset;
    }
    for (auto at = segments.floor(offset);
         at != segments.end() && at->second->was_missing_at_start() &&
         at->first > segments.start_offset();
         ++at) {
        offset = segments.end_of(at);
        log_limited(LogLevel::warning, "log", log.loop().now(),
                    "{} has no segment with the offsets {} to {}, and no other replica, so "
                    "consumers skip them",
                    log.directory(), at->first, offset - 1);
    }
    return offset;
}

// The first batches of a stretch that no check has passed through.
Result<std::vector<BatchPlace>> find_places(const ReadResult& read) {
    BatchCursor walk(read.file, read.position, read.position + read.size, kListingWindow);
    std::vector<BatchPlace> places;
    while (!walk.at_end() && places.size() < kListedBatchesMax) {
        const auto found = walk.next();
        if (!found && places.empty()) {
            return fail(found.error());
        }
        if (!found) {
            break;  // the next read begins here, and meets the error if it lasts
        }
        places.push_back({**found, walk.batch_position()});
    }
    return places;
}

// Lists the batches, and shortens the records to them.
void list_batches(std::span<const BatchPlace> places, std::int64_t offset, Records& records) {
    std::ranges::sort(records.aborted, {}, &AbortedTransaction::first_offset);
    auto next_aborted = records.aborted.begin();
    std::set<std::int64_t> aborting;  // producers whose open transaction will be aborted
    std::vector<ListedBatch>& batches = records.batches;
    batches.reserve(places.size());
    for (const auto& [header, position] : places) {
        for (; next_aborted != records.aborted.end() &&
               next_aborted->first_offset <= header.last_offset();
             ++next_aborted) {
            aborting.insert(next_aborted->producer_id);
        }
        if (header.control()) {
            aborting.erase(header.producer_id);
        }
        // A compressed message set of the old formats names only its last offset.
        const bool has_base = header.magic >= 2 || !header.compressed();
        batches.push_back(
            {has_base ? header.base_offset : offset, header.next_offset(),
             static_cast<std::uint32_t>(position - records.position), header.size,
             header.transactional() && aborting.contains(header.producer_id),
             header.control() || (header.magic >= 2 && header.size == kBatchHeaderBytes)});
        offset = header.next_offset();
    }
    records.size = batches.back().position + batches.back().size;
    records.end_offset = offset;
}

Records records_in_memory(RemoteRecords found, const RecordRequest& request) {
    Records records{.end_offset = found.end_offset, .aborted = std::move(found.aborted)};
    std::vector<BatchPlace> places;
    for (const SharedBytes& piece : found.pieces) {
        for (std::size_t at = 0;
             request.lists_batches && at < piece.size() && places.size() < kListedBatchesMax;) {
            const BatchHeader header = parse_batch_header(piece.view().subspan(at)).value();
            places.push_back({header, records.size + at});
            at += header.size;
        }
        records.size += static_cast<std::uint32_t>(piece.size());
    }
    if (!places.empty()) {
        list_batches(places, request.range.offset, records);
    }
    std::size_t left = records.size;
    for (const SharedBytes& piece : found.pieces) {
        if (left > 0) {
            records.memory.push_back(piece.slice(0, std::min(left, piece.size())));
            left -= records.memory.back().size();
        }
    }
    return records;
}

bool is_in_bucket(const SegmentSet& segments, std::int64_t offset) {
    return offset >= segments.start_offset() && offset < segments.local_start_offset();
}

// About where a read lies in its segment. It uses no file.
LogFile::Range estimate_place(SegmentSet& segments, const ReadRequest& range) {
    const auto at = segments.floor(range.offset);
    const std::uint64_t size = at->second->size();
    std::uint64_t rest = 0;
    if (const auto position = segments.positions().find(at->first, range.offset)) {
        rest = size - std::min(size, *position);
    } else if (const std::int64_t end = segments.end_of(at);
               range.offset >= at->first && range.offset < end) {
        rest = static_cast<std::uint64_t>(static_cast<double>(size) *
                                          static_cast<double>(end - range.offset) /
                                          static_cast<double>(end - at->first));
    }
    return {size - rest, size - rest + std::min<std::uint64_t>(rest, range.max_bytes)};
}

std::uint64_t estimate_read(LogParts& log, const ReadRequest& range) {
    if (is_in_bucket(log.segments(), range.offset)) {
        return std::max<std::uint64_t>(range.max_bytes, kRemoteReadBytesMin);
    }
    const auto [begin, end] = estimate_place(log.segments(), range);
    return std::max<std::uint64_t>(1, end - begin);
}

bool is_in_page_cache(LogView& view, const ReadRequest& range) {
    const auto [begin, end] = estimate_place(view.segments(), range);
    LogFile& file = *view.segments().floor(range.offset)->second->log_file();
    const std::uint64_t bytes = file.parts(begin, end - begin, false).file_bytes;
    const auto opened = bytes > 0 ? file.open().value_or(nullptr) : nullptr;
    return opened && opened->is_cached(begin, bytes);
}

// Otherwise a socket would read a tiny stretch on the loop, and would have to wake a thread for each
// short stretch of a file that refuses a ReadPermit.
Status copy_unless_sendable(LogFile& file, const RecordRequest& request, Records& records) {
    const bool is_tiny = request.prefers_memory && records.file_bytes <= kTinyReadBytesMax &&
                         records.file->descriptor() >= 0;
    if (records.file_bytes > kCopiedReadBytesMax ||
        (!is_tiny && runtime::ReadPermit(*records.file).is_granted())) {
        return {};
    }
    const std::size_t size = records.file_bytes;
    const SharedBuffer buffer(size);
    if (TRY(file.read_at(records.position, {buffer.data(), size})) == size) {
        records.memory.insert(records.memory.begin(), buffer.share(0, size));
        records.file = nullptr;
        records.file_bytes = 0;
    }
    return {};
}

// A view that may not block also refuses to verify much.
Result<Records> collect_records(LogView& view, const RecordRequest& request) {
    ReadResult read = TRY(find_stretch(view, request));
    if (read.size == 0) {
        return Records{.end_offset = read.end_offset};
    }
    std::vector<BatchPlace> places;
    if (read.needs_check) {
        if (!view.may_block() && (!request.may_verify_on_loop || read.size > kVerifiedOnLoopMax)) {
            return would_block();
        }
        places = TRY(view.verify(read, request.is_for_follower,
                                 request.lists_batches ? kListedBatchesMax : 0));
    }
    Records records{.size = read.size, .end_offset = read.end_offset, .position = read.position};
    if (request.with_aborted) {
        auto aborted = view.aborted_transactions(request.range.offset, read.end_offset);
        if (!aborted && aborted.error().code == Errc::malformed) {
            aborted.error().code = Errc::not_found;  // the records themselves are not corrupt
        }
        records.aborted = TRY(std::move(aborted));
    }
    if (request.lists_batches) {
        if (places.empty()) {
            places = TRY(find_places(read));
        }
        list_batches(places, request.range.offset, records);
    }
    LogFile& file = *view.segments().at(read.segment_base_offset).log_file();
    LogFile::Parts parts =
        file.parts(read.position, records.size, request.prefers_memory && !view.may_block());
    records.file_bytes = static_cast<std::uint32_t>(parts.file_bytes);
    records.memory = std::move(parts.memory);
    if (records.file_bytes > 0) {
        records.file = TRY(file.open());
        TRY(view.may_block() ? copy_unless_sendable(file, request, records) : Status{});
    }
    return records;
}

}  // namespace

BackgroundRead::BackgroundRead(LogParts& log, const RecordRequest& request)
    : x_log(log.weak()),
      x_loop(log.loop()),
      x_generation(log.segments().generation()),
      x_is_remote(is_in_bucket(log.segments(), request.range.offset)),
      x_request(request),
      x_started_at(log.loop().now()) {}

// A read that would wait behind others first tries the page cache, in a line that no disk holds up.
void BackgroundRead::read_local(LogParts& log, std::int64_t offset, bool may_be_cached) {
    const std::weak_ptr<BackgroundRead> weak = weak_from_this();
    const bool is_fresh = log.fresh().contains(offset, x_loop.now());
    RecordRequest loading = x_request;
    loading.range.offset = offset;
    loading.range.always_check = !is_fresh;  // the check brings the bytes into the page cache
    LookUpRange range{.first_offset = offset,
                      .last_offset = last_segment_needed(log, offset),
                      .is_urgent = x_request.is_urgent || is_fresh,
                      .is_large = !x_request.is_for_follower &&
                                  estimate_read(log, loading.range) >= kLargeReadBytes,
                      .with_aborted = x_request.with_aborted,
                      .is_wanted = [weak] { return !weak.expired(); }};
    range.is_cached =
        may_be_cached && !range.is_urgent && log.context().reads.would_wait(range.kind());
    const bool tries_cache = range.is_cached;
    look_up_value(
        log, std::move(range),
        [loading, tries_cache](LogView& view) -> Result<Records> {
            if (is_in_bucket(view.segments(), loading.range.offset)) {
                return fail(Errc::conflict, "the records have left the disk meanwhile");
            }
            if (tries_cache && !is_in_page_cache(view, loading.range)) {
                return would_block();
            }
            return collect_records(view, loading);
        },
        [weak, offset, weak_log = x_log](Result<Records> found) {
            const auto read = weak.lock();
            if (read && !found && found.error().code == Errc::would_block) {
                read->read_local(*weak_log.lock(), offset, false);  // a lost log gives conflict
            } else if (read) {
                read->finish(std::move(found));
            }
        });
}

void BackgroundRead::read_remote(LogParts& log) {
    const auto take = [weak = weak_from_this()](Result<RemoteRecords> found) {
        if (const auto read = weak.lock()) {
            read->take_remote(std::move(found));
        }
    };
    if (const auto remote = log.tier().remote().lock()) {
        remote->read({x_request.range, x_request.with_aborted, x_request.skips_empty_batches,
                      x_request.may_be_put_off},
                     take);
        return;
    }
    const std::string why = fmt::format(
        "{}: the records below offset {} are in a bucket, and this broker has none; set "
        "remote.log.storage.system.enable and millrace.bucket.url",
        log.partition().to_string(), log.segments().local_start_offset());
    log_limited(LogLevel::error, "log", x_loop.now(), "{}", why);
    x_loop.post([take, why] { take(fail(Errc::not_found, why)); });
}

void BackgroundRead::take_remote(Result<RemoteRecords> found) {
    const auto log = x_log.lock();
    if (!found || !log) {
        finish(found ? fail(Errc::conflict, "the log was moved or removed") : fail(found.error()));
    } else if (found->pieces.empty() && found->end_offset > x_request.range.offset &&
               found->end_offset < x_request.range.upper_bound) {
        read_local(*log, found->end_offset);
    } else {
        finish(records_in_memory(*std::move(found), x_request));
    }
}

void BackgroundRead::finish(Result<Records> outcome) {
    x_outcome = std::move(outcome);
    x_done_at = x_loop.now();
    if (const auto then = std::exchange(x_then, nullptr)) {
        then();
    }
}

void BackgroundRead::park() {
    x_then = nullptr;
    const auto log = x_log.lock();
    if (!log || (x_outcome && (!*x_outcome || (*x_outcome)->size == 0))) {
        return;
    }
    auto& parked = log->parked_reads();
    if (parked.size() >= kParkedReadsMax) {
        parked.erase(parked.begin());
    }
    parked.push_back(shared_from_this());
    expire_later(*log);
}

void BackgroundRead::expire_later(LogParts& log) {
    x_expiry = log.loop().run_after(kParkedFor, [weak = weak_from_this()] {
        const auto read = weak.lock();
        const auto alive = read ? read->x_log.lock() : nullptr;
        if (alive && read->is_done()) {
            std::erase(alive->parked_reads(), read);
        } else if (alive) {
            read->expire_later(*alive);
        }
    });
}

RecordReader::RecordReader(PartitionLog& log) : x_log(log.parts()) {
    x_log.durability().note_fetch();
}

Result<Records> RecordReader::read_fresh(const RecordRequest& request) {
    return lend(find_fresh(request), x_log.loop().now());
}

// Even RWF_NOWAIT starts a read-ahead, which can wait for metadata, so old records are not tried.
Result<Records> RecordReader::find_fresh(const RecordRequest& request) {
    const ReadRequest& range = request.range;
    if (is_in_bucket(x_log.segments(), range.offset)) {
        return range.offset < range.upper_bound
                   ? would_block()
                   : Result<Records>(Records{.end_offset = range.offset});
    }
    if (range.offset < std::min(range.upper_bound, x_log.segments().end_offset()) &&
        !x_log.fresh().contains(range.offset, x_log.loop().now())) {
        return would_block();
    }
    LogView view = x_log.view_of_memory();
    return collect_records(view, request);
}

Result<Records> RecordReader::measure(const RecordRequest& request) {
    if (is_in_bucket(x_log.segments(), request.range.offset)) {
        return would_block();
    }
    LogView view = x_log.view_of_memory();
    const ReadResult read = TRY(find_stretch(view, request));
    return Records{.size = read.size, .end_offset = read.end_offset};
}

std::uint64_t RecordReader::estimate(const ReadRequest& range) const {
    return estimate_read(x_log, range);
}

std::shared_ptr<BackgroundRead> RecordReader::start(const RecordRequest& request) {
    auto& parked = x_log.parked_reads();
    const auto is_suitable = [&](const auto& read) { return suits(*read, request); };
    if (const auto found = std::ranges::find_if(parked, is_suitable); found != parked.end()) {
        std::shared_ptr<BackgroundRead> read = std::move(*found);
        parked.erase(found);
        x_log.loop().cancel(read->x_expiry);
        return read;
    }
    auto read = std::make_shared<BackgroundRead>(x_log, request);
    if (read->is_remote()) {
        read->read_remote(x_log);
    } else {
        read->read_local(x_log, pass_removed_segments(x_log, request.range.offset));
    }
    return read;
}

bool RecordReader::suits(const BackgroundRead& read, const RecordRequest& request) const {
    const ReadRequest& had = read.x_request.range;
    const ReadRequest& wanted = request.range;
    if (read.x_log.lock().get() != &x_log || read.x_generation != x_log.segments().generation() ||
        had.offset != wanted.offset || had.upper_bound > wanted.upper_bound ||
        read.x_request.with_aborted != request.with_aborted ||
        (read.x_is_remote && read.x_request.may_be_put_off && !request.may_be_put_off) ||
        read.x_request.lists_batches != request.lists_batches ||
        read.x_request.skips_empty_batches != request.skips_empty_batches) {
        return false;
    }
    if (!read.x_outcome) {
        return true;
    }
    if (!*read.x_outcome) {
        return read.x_outcome->error().code != Errc::conflict;
    }
    const std::uint32_t size = (*read.x_outcome)->size;
    if (size == 0) {
        return is_current(read, request) && had.max_bytes >= wanted.max_bytes &&
               (had.whole_batch_min || !wanted.whole_batch_min);
    }
    // More than was asked for is a single batch, and take knows what to do with that.
    return size <= wanted.max_bytes || size > had.max_bytes;
}

bool RecordReader::is_current(const BackgroundRead& read, const RecordRequest& request) {
    return read.x_request.range.upper_bound == request.range.upper_bound;
}

Result<Records> RecordReader::take(const BackgroundRead& read, const RecordRequest& request) const {
    const Result<Records>& outcome = *read.x_outcome;
    if (outcome && outcome->size > request.range.max_bytes && !request.range.whole_batch_min) {
        return Records{.end_offset = request.range.offset};
    }
    return lend(outcome, read.x_done_at);
}

Result<Records> RecordReader::lend(Result<Records> records, Instant cached_at) const {
    if (records && records->file) {
        records->file = runtime::lend_file(x_log.context().disk,
                                           {.file = std::move(records->file),
                                            .end = records->position + records->file_bytes,
                                            .cached_at = cached_at,
                                            .threads = x_log.context().threads.reads});
    }
    return records;
}

}  // namespace millrace::broker::log
