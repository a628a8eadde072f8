// Reads the records of one partition for a fetch, and never waits for a disk. Records that were
// appended a moment ago are found on the loop. All others are found and verified on a read thread,
// which also brings them into the page cache before they are sent. Records below the local start come
// from the bucket.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "broker/log/partition/partition_log.h"
#include "broker/log/partition/remote_part.h"
#include "lib/base/shared_bytes.h"

namespace millrace::broker::log {

struct RecordRequest {
    ReadRequest range;
    bool with_aborted = false;  // for read_committed
    // Compaction leaves an empty batch at the end of a segment. librdkafka takes an answer of
    // nothing else for a record that is too large, so a consumer gets what follows instead.
    bool skips_empty_batches = false;
    bool is_for_follower = false;  // its reads do not wait behind the large reads of consumers
    bool is_urgent = false;        // acknowledgements wait for this reader
    // Takes written bytes from the cache of recent batches, and holds them until they are sent.
    bool prefers_memory = false;
    // A short, fresh stretch is verified on the loop, which costs less than waking a thread.
    bool may_verify_on_loop = false;
    // Fills Records::batches. A stretch of very many batches is cut short.
    bool lists_batches = false;
    bool may_be_put_off = false;  // see RemoteRead
};

// Whole batches that are ready to be sent: first a range of a file, then bytes from memory.
struct Records {
    std::uint32_t size = 0;  // of both parts
    std::int64_t end_offset = -1;
    std::shared_ptr<runtime::File> file = nullptr;  // null if file_bytes is 0
    std::uint64_t position = 0;
    std::uint32_t file_bytes = 0;
    std::vector<SharedBytes> memory = {};
    std::vector<AbortedTransaction> aborted = {};
    std::vector<ListedBatch> batches = {};  // is_aborted is set only with with_aborted
};

// A read on a thread. If its owner drops it before the thread begins, it is cancelled.
class BackgroundRead : public std::enable_shared_from_this<BackgroundRead> {
 public:
    BackgroundRead(LogParts& log, const RecordRequest& request);

    Instant started_at() const { return x_started_at; }
    bool is_done() const { return x_outcome.has_value(); }
    bool is_remote() const { return x_is_remote; }  // it reads from the bucket
    // The task runs on the loop. It replaces an earlier one.
    void when_done(std::function<void()> then) { x_then = std::move(then); }
    // Hands a read that was not used back to its log, where the next fetch for the same offset
    // finds it for a few seconds. So a reader makes progress even if its fetches do not wait.
    void park();

 private:
    friend class BatchWindow;
    friend class RecordReader;

    void read_local(LogParts& log, std::int64_t offset, bool may_be_cached = true);
    void read_remote(LogParts& log);
    void take_remote(Result<RemoteRecords> found);
    void finish(Result<Records> outcome);
    void expire_later(LogParts& log);

    std::weak_ptr<LogParts> x_log;
    runtime::Loop& x_loop;
    std::uint64_t x_generation;
    bool x_is_remote;
    RecordRequest x_request;
    Instant x_started_at;
    Instant x_done_at{};
    std::optional<Result<Records>> x_outcome;
    std::function<void()> x_then;
    runtime::TimerId x_expiry = runtime::TimerId::none;
};

// The errors of a read are those of LogView::read and LogView::verify.
class RecordReader {
 public:
    explicit RecordReader(PartitionLog& log);

    // Errors: also would_block, which means that start is needed.
    Result<Records> read_fresh(const RecordRequest& request);
    // Finds only the size and the end offset, and verifies nothing. Errors: also would_block.
    Result<Records> measure(const RecordRequest& request);
    // About how many bytes the read would yield. It uses no file.
    std::uint64_t estimate(const ReadRequest& range) const;

    // Returns a read that suits the request: a parked one, or a new one.
    std::shared_ptr<BackgroundRead> start(const RecordRequest& request);
    // Whether the read will answer the request, or has answered it. It may have a lower bound.
    bool suits(const BackgroundRead& read, const RecordRequest& request) const;
    // Whether the read began with the bound of the request.
    static bool is_current(const BackgroundRead& read, const RecordRequest& request);
    // The answer to the request from a read that is done and suits it.
    Result<Records> take(const BackgroundRead& read, const RecordRequest& request) const;

 private:
    friend class BatchWindow;

    Result<Records> find_fresh(const RecordRequest& request);
    Result<Records> lend(Result<Records> records, Instant cached_at) const;

    LogParts& x_log;
};

}  // namespace millrace::broker::log
