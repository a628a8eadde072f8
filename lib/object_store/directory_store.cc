#include "lib/object_store/directory_store.h"

#include <fmt/format.h>

#include "lib/base/log.h"
#include "lib/object_store/keys.h"
#include "lib/object_store/object_files.h"
#include "lib/object_store/observer.h"
#include "lib/runtime/life.h"

namespace millrace::object_store {
namespace {

constexpr unsigned kFileThreads = 4;
constexpr Duration kCollectionPeriod = std::chrono::hours(1);
// A call fails after this time, and a second more for each MiB that its threads have to move.
constexpr Duration kFileCallTime = 30s;

// Runs the calls of ObjectFiles on threads, and gives up on those of a mount that hangs.
class DirectoryStore final : public Store {
 public:
    DirectoryStore(runtime::Runtime runtime, const std::string& path)
        : x_runtime(runtime),
          x_url("file://" + path),
          x_files(runtime.files, path),
          x_reads{runtime.disk.new_group("bucket-read", kFileThreads)},
          x_writes{runtime.disk.new_group("bucket-write", kFileThreads)} {}

    const std::string& name() const override { return x_url; }
    const Observations& observed() const override { return x_observer.observed(); }

    // A directory has no rules.
    void ask_for_rules(Done<void> done) override {
        x_runtime.loop.post(x_life.guard([done = std::move(done)]() mutable { done({}); }));
    }

    void put(const std::string& key, SharedBytes body, Done<void> done) override {
        collect_if_due();
        const Job job{Access::write, "write", key, check_key(key), x_writes, body.size()};
        run<void>(job, std::move(done),
                  [key, body = std::move(body), stamp = new_stamp()](const ObjectFiles& files) {
                      return files.put(key, body.view(), stamp);
                  });
    }

    void get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) override {
        run<SharedBytes>(
            {Access::read, "read", key, check_key(key), x_reads}, std::move(done),
            [key, bytes_max](const ObjectFiles& files) { return files.get(key, bytes_max); });
    }

    void get_range(const std::string& key, Range range, Done<SharedBytes> done) override {
        run<SharedBytes>({Access::read, "read", key, check_range(key, range), x_reads, range.size},
                         std::move(done), [key, range](const ObjectFiles& files) {
                             return files.get_range(key, range);
                         });
    }

    void size_of(const std::string& key, Done<std::uint64_t> done) override {
        run<std::uint64_t>({Access::read, "find the size of", key, check_key(key), x_reads},
                           std::move(done),
                           [key](const ObjectFiles& files) { return files.size_of(key); });
    }

    void list(const std::string& prefix, const std::string& token, Done<Listing> done) override {
        run<Listing>(
            {Access::read, "list", prefix, check_prefix(prefix), x_reads}, std::move(done),
            [prefix, token](const ObjectFiles& files) { return files.list(prefix, token); });
    }

    void remove(std::vector<std::string> keys, Done<void> done) override {
        collect_if_due();
        const Job job{Access::removal, "delete objects in", "", check_keys(keys), x_writes};
        run<void>(job, std::move(done), [keys = std::move(keys)](const ObjectFiles& files) {
            return files.remove(keys);
        });
    }

    void begin_upload(const std::string& key, Done<Upload> done) override {
        collect_if_due();
        run<Upload>({Access::write, "begin the upload of", key, check_key(key), x_writes},
                    std::move(done), [key, stamp = new_stamp()](const ObjectFiles& files) {
                        return files.begin_upload(key, stamp);
                    });
    }

    void put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                  Done<Part> done) override {
        const Job job{Access::write, "write a part of", upload.key, check_part(upload, number),
                      x_writes,      body.size()};
        run<Part>(job, std::move(done),
                  [upload, number, body = std::move(body)](const ObjectFiles& files) {
                      return files.put_part(upload, number, body.view());
                  });
    }

    void complete_upload(const Upload& upload, std::vector<Part> parts, Done<void> done) override {
        const Job job{Access::write, "complete the upload of",
                      upload.key,    check_parts(upload, parts),
                      x_writes,      total_size(parts)};
        run<void>(
            job, std::move(done),
            [upload, parts = std::move(parts), stamp = new_stamp()](const ObjectFiles& files) {
                return files.complete_upload(upload, parts, stamp);
            });
    }

    void abort_uploads(const std::string& key, Done<void> done) override {
        run<void>({std::nullopt, "abort the uploads of", key, check_key(key), x_writes},
                  std::move(done),
                  [key](const ObjectFiles& files) { return files.abort_uploads(key); });
    }

 private:
    // A call counts until its thread returns, even after its time-out.
    struct Threads {
        runtime::ThreadGroup group;
        std::size_t calls = 0;
        std::uint64_t mebibytes = 0;
    };
    struct Job {
        std::optional<Access> access;
        std::string_view action;
        std::string_view key;
        Status check;
        Threads& threads;
        std::uint64_t bytes = 0;
    };
    // Gets nothing if the work has run, and otherwise the reason for giving up.
    using Report = std::move_only_function<void(std::optional<Error>)>;

    template <class T>
    void run(const Job& job, Done<T> done,
             std::move_only_function<Result<T>(const ObjectFiles&)> work) {
        if (job.check && job.access) {
            done = x_observer.watch(*job.access, std::move(done));
        }
        struct Outcome {
            Result<T> result;
            bool is_in_use = false;
        };
        const auto outcome = std::make_shared<Outcome>();
        submit(
            job,
            [outcome, files = x_files, work = std::move(work)]() mutable {
                *outcome = {work(files), files.is_in_use()};
                if (!outcome->result) {
                    outcome->result = fail(files.explain(outcome->result.error()));
                }
            },
            [this, outcome, done = explained(job.action, x_url, job.key, std::move(done))](
                std::optional<Error> error) mutable {
                if (!error && outcome->is_in_use) {
                    x_files.expect_in_use();
                }
                done(error ? fail(std::move(*error)) : std::move(outcome->result));
            });
    }

    void submit(const Job& job, runtime::Task work, Report report);
    void collect_if_due();
    Stamp new_stamp() const { return {x_runtime.loop.wall_now(), x_runtime.loop.random().next()}; }

    const runtime::Runtime x_runtime;
    const std::string x_url;
    ObjectFiles x_files;  // each job has a copy
    Observer x_observer{x_runtime.loop, x_url};
    Threads x_reads;
    Threads x_writes;
    Instant x_next_collection;
    runtime::Life x_life;
};

void DirectoryStore::submit(const Job& job, runtime::Task work, Report report) {
    Threads& threads = job.threads;
    if (!job.check || threads.calls >= kCallsMax) {
        Error error = job.check ? Error{Errc::busy, fmt::format("{} calls already wait for the "
                                                                "directory",
                                                                kCallsMax)}
                                : job.check.error();
        x_runtime.loop.post(x_life.guard(
            [report = std::move(report), error = std::move(error)]() mutable { report(error); }));
        return;
    }
    const std::uint64_t mebibytes = std::min<std::uint64_t>(job.bytes >> 20, 1 << 20);
    threads.calls += 1;
    threads.mebibytes += mebibytes;
    const Duration time = kFileCallTime + 1s * static_cast<std::int64_t>(threads.mebibytes);
    const auto open = std::make_shared<Report>(std::move(report));
    const runtime::TimerId timer = x_runtime.loop.run_after(time, x_life.guard([open, time] {
        std::exchange(*open, nullptr)(Error{
            Errc::timed_out, fmt::format("the file system has not answered within {} s; check its "
                                         "mount and its server",
                                         time / 1s)});
    }));
    x_runtime.disk.submit_to(threads.group, std::move(work),
                             x_life.guard([this, open, timer, mebibytes, &threads] {
                                 threads.calls -= 1;
                                 threads.mebibytes -= mebibytes;
                                 x_runtime.loop.cancel(timer);
                                 if (*open) {
                                     std::exchange(*open, nullptr)(std::nullopt);
                                 }
                             }));
}

void DirectoryStore::collect_if_due() {
    if (x_runtime.loop.now() < x_next_collection) {
        return;
    }
    x_next_collection = x_runtime.loop.now() + kCollectionPeriod;
    run<void>(
        {std::nullopt, "collect old files in", kUnfinishedDirectory, {}, x_writes},
        [](const Status& collected) {
            // The call that has caused the collection reports a directory that cannot be used.
            if (!collected && collected.error().code != Errc::invalid_argument) {
                log_warning("bucket", "{}", collected.error().message);
            }
        },
        [now = x_runtime.loop.wall_now()](const ObjectFiles& files) { return files.collect(now); });
}

}  // namespace

std::unique_ptr<Store> open_directory_store(runtime::Runtime runtime,
                                            const DirectoryConfiguration& configuration) {
    return std::make_unique<DirectoryStore>(runtime, configuration.path);
}

}  // namespace millrace::object_store
