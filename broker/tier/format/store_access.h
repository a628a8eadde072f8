// The bucket for jobs: the calls of its store as answers, and threads for what must leave the loop.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/tier/format/segment_index.h"
#include "lib/jobs/signal.h"
#include "lib/object_store/store.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::bucket {

using jobs::Future;
using jobs::Job;
using jobs::off_the_loop;

// Puts the key of the object before the message of an error that its content has caused.
template <class T>
Result<T> about_object(const std::string& key, Result<T> result) {
    return with_context("the object " + key + " cannot be used", std::move(result));
}

class StoreAccess {
 public:
    StoreAccess(runtime::DiskPool& pool, std::unique_ptr<object_store::Store> store)
        : x_pool(pool), x_threads(pool.new_group("bucket-check", 2)), x_store(std::move(store)) {}

    object_store::Store& store() const { return *x_store; }

    Future<> put(const std::string& key, SharedBytes body);
    Future<SharedBytes> get(const std::string& key, std::uint64_t bytes_max);
    Future<SharedBytes> get_range(const std::string& key, object_store::Range range);
    Future<object_store::Listing> list(const std::string& prefix, const std::string& token);
    Future<std::uint64_t> size_of(const std::string& key);
    // Calls visit for each object below a prefix.
    Job<> visit(std::string prefix, std::function<void(const object_store::Object&)> visitor);
    // Both also discard the unfinished uploads that some objects stand for.
    Job<> remove_keys(std::vector<std::string> keys);
    Job<> remove(const std::string& partition_prefix, const std::vector<ObjectName>& names);
    // The producer snapshot at the end of a segment.
    Job<Bytes> read_state(std::string key, RemoteSegment segment);
    // Checks blocks that follow each other, from the first of the bytes on.
    Future<> check_blocks(const SharedBytes& bytes, std::vector<Block> blocks);

    // For checksums and decompression.
    template <class T, class Work>
    Future<T> compute(Work work) {
        return off_the_loop<T>(
            [this](runtime::Task task, runtime::Task then) {
                x_pool.submit_to(x_threads, std::move(task), std::move(then));
            },
            std::move(work));
    }

 private:
    runtime::DiskPool& x_pool;
    runtime::ThreadGroup x_threads;
    std::unique_ptr<object_store::Store> x_store;
};

}  // namespace millrace::broker::bucket
