// The bucket for jobs: the calls of its store as answers, and threads for what must leave the loop.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/tier/format/layout.h"
#include "lib/jobs/job.h"
#include "lib/object_store/store.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::bucket {

using jobs::Future;
using jobs::Job;

// Runs work with submit, which is given two tasks as DiskPool takes them. The work must own all
// that it uses, because its job may be destroyed meanwhile.
template <class T, class Submit, class Work>
Future<T> off_the_loop(Submit submit, Work work) {
    return Future<T>([&](const auto& done) {
        const auto result = std::make_shared<std::optional<Result<T>>>();
        submit([result, work = std::move(work)]() mutable { *result = work(); },
               [result, done] { done(**std::move(result)); });
    });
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
    // Calls visit for each object below a prefix.
    Job<> visit(std::string prefix, std::function<void(const object_store::Object&)> visitor);
    Job<> remove_keys(std::vector<std::string> keys);
    // Removes objects of a partition, and the unfinished uploads that some of them stand for.
    Job<> remove(std::string partition_prefix, std::vector<ObjectName> names);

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
