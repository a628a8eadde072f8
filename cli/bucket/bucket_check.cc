#include "cli/bucket/bucket_check.h"

#include <algorithm>
#include <array>
#include <set>

#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "lib/base/log.h"
#include "lib/object_store/http_store.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/posix/thread_disk_pool.h"

namespace millrace::cli {
namespace {

using object_store::Checksum;
using object_store::kPartBytesMin;
using object_store::Listing;
using object_store::Part;
using object_store::Range;
using object_store::Upload;

constexpr Duration kCheckRetryTime = 3s;
constexpr std::size_t kSmallBytes = 4096;
constexpr std::size_t kLatencyReads = 9;
constexpr int kCheckPagesMax = 100;

std::string_view name_of(Checksum kind) {
    return kind == Checksum::md5 ? "md5" : "crc32c";
}

double millis_of(Duration time) {
    return std::chrono::duration<double, std::milli>(time).count();
}

class BucketCheck {
 public:
    BucketCheck(EventRunner& runner, object_store::Store& store)
        : x_runner(runner),
          x_store(store),
          x_http(dynamic_cast<object_store::HttpStore*>(&store)),
          x_prefix(fmt::format("millrace-check-{:016x}/", runner.loop().random().next())) {
        Bytes bytes(kPartBytesMin + kSmallBytes);
        std::ranges::generate(bytes, [&random = runner.loop().random()] {
            return static_cast<std::byte>(random.next());
        });
        x_bytes = SharedBytes(std::move(bytes));
    }

    int run();

 private:
    // A step returns a remark for its line.
    using Step = Result<std::string> (BucketCheck::*)();

    // Calls the store with these arguments and a callback, and waits for it.
    template <class T, class Owner, class Method, class... Arguments>
    Result<T> call(Owner& store, Method method, const Arguments&... arguments) {
        return x_runner.await<Result<T>>(
            [&](auto done) { (store.*method)(arguments..., std::move(done)); });
    }

    Status try_step(std::string_view name, Step step);
    void report_rules(const Status& asked);
    Status expect_range(const std::string& key, Range range);
    Result<std::set<std::string>> listed();
    Result<Part> put_part(const Upload& upload, std::uint32_t number, Range range);

    Result<std::string> put();
    Result<std::string> get();
    Result<std::string> get_range();
    Result<std::string> get_missing();
    Result<std::string> list();
    Result<std::string> multipart();
    Result<std::string> abort();
    Result<std::string> wrong_checksum();
    Result<std::string> remove();

    using Store = object_store::Store;

    EventRunner& x_runner;
    Store& x_store;
    object_store::HttpStore* const x_http;  // the same store, or null for a directory
    const std::string x_prefix;
    const std::string x_small = x_prefix + "small";
    const std::string x_large = x_prefix + "large";
    const std::string x_wrong = x_prefix + "wrong-checksum";
    SharedBytes x_bytes;                 // the large object, whose start is the small one
    std::set<std::string> x_unfinished;  // the keys that may have uploads
    int x_failures = 0;
};

int BucketCheck::run() {
    print_flushed("Checking {}/{}\n", x_store.name(), x_prefix);
    const Status written = try_step("put", &BucketCheck::put);
    // The answers to the later steps may announce what the bucket does not tell here.
    const Status asked = written ? call<void>(x_store, &Store::ask_for_rules) : Status();
    const std::array<std::pair<std::string_view, Step>, 7> steps{{
        {"get", &BucketCheck::get},
        {"ranged get", &BucketCheck::get_range},
        {"missing object", &BucketCheck::get_missing},
        {"list", &BucketCheck::list},
        {"multipart upload", &BucketCheck::multipart},
        {"abort", &BucketCheck::abort},
        {"wrong checksum", &BucketCheck::wrong_checksum},
    }};
    for (const auto& [name, step] : steps) {
        if (written && x_runner.interrupted() == 0 &&
            (x_http != nullptr || step != &BucketCheck::wrong_checksum)) {
            (void)try_step(name, step);
        }
    }
    // A put whose answer was lost may have written its object.
    if ((written || written.error().code != Errc::invalid_argument) &&
        !try_step("delete", &BucketCheck::remove)) {
        print_flushed("Objects or unfinished uploads may be left in {}/{}\n", x_store.name(),
                      x_prefix);
    }
    if (x_runner.interrupted() != 0) {
        print_flushed("The check was interrupted.\n");
        return exit_of_signals + x_runner.interrupted();
    }
    if (written && x_http != nullptr) {
        report_rules(asked);
    }
    print_flushed("{} is {}ready for tiered storage.\n", x_store.name(),
                  x_failures == 0 ? "" : "not ");
    return x_failures == 0 ? exit_ok : exit_failed;
}

void BucketCheck::report_rules(const Status& asked) {
    const object_store::BucketRules& rules = x_store.observed().rules;
    x_failures += rules.expiry.empty() ? 0 : 1;
    for (const std::string& rule : rules.all()) {
        print_flushed("{:<8}rules: {}\n", rule == rules.expiry ? "FAILED" : "WARNING", rule);
    }
    if (!rules.lock.empty() || !rules.versioning.empty()) {
        print_flushed("The bucket keeps the {} MiB that this check has written.\n",
                      x_bytes.size() >> 20);
    }
    if (!asked) {
        print_flushed("unknown rules: {}\n", asked.error().message);
    } else if (rules.all().empty()) {
        print_flushed("ok      rules\n");
    }
}

Status BucketCheck::try_step(std::string_view name, Step step) {
    x_runner.run_until([turns = 0]() mutable { return turns++ > 0; }, 1ms);  // reads the clock
    const Instant start = x_runner.loop().now();
    const Result<std::string> remark = (this->*step)();
    if (!remark) {
        x_failures += 1;
        print_flushed("FAILED  {}: {}\n", name, remark.error().message);
        return fail(remark.error());
    }
    print_flushed("ok      {:<17}{:>8.1f} ms{}{}\n", name, millis_of(x_runner.loop().now() - start),
                  remark->empty() ? "" : "  ", *remark);
    return {};
}

Status BucketCheck::expect_range(const std::string& key, Range range) {
    const SharedBytes read = TRY(call<SharedBytes>(x_store, &Store::get_range, key, range));
    if (as_text(read.view()) != as_text(x_bytes.view().subspan(range.position, range.size))) {
        return fail(Errc::malformed, "the store has returned other bytes than were written");
    }
    return {};
}

Result<std::set<std::string>> BucketCheck::listed() {
    std::set<std::string> keys;
    Listing page;
    for (int pages = 0; pages < kCheckPagesMax; ++pages) {
        page = TRY(call<Listing>(x_store, &Store::list, x_prefix, page.next));
        for (const object_store::Object& object : page.objects) {
            keys.insert(object.key);
        }
        if (page.next.empty()) {
            return keys;
        }
    }
    return fail(Errc::malformed, "the listing does not end");
}

Result<Part> BucketCheck::put_part(const Upload& upload, std::uint32_t number, Range range) {
    return call<Part>(x_store, &Store::put_part, upload, number,
                      x_bytes.slice(range.position, range.size));
}

Result<std::string> BucketCheck::put() {
    TRY(call<void>(x_store, &Store::put, x_small, x_bytes.slice(0, kSmallBytes)));
    return "";
}

Result<std::string> BucketCheck::get() {
    const SharedBytes read = TRY(call<SharedBytes>(x_store, &Store::get, x_small, kSmallBytes));
    const std::uint64_t size = TRY(call<std::uint64_t>(x_store, &Store::size_of, x_small));
    if (size != kSmallBytes || as_text(read.view()) != as_text(x_bytes.view().first(kSmallBytes))) {
        return fail(Errc::malformed, "the store has returned other bytes than were written");
    }
    return "";
}

Result<std::string> BucketCheck::get_range() {
    std::array<Duration, kLatencyReads> times{};
    for (std::size_t i = 0; i < times.size(); ++i) {
        const Instant start = x_runner.loop().now();
        TRY(expect_range(x_small, {1 + i * 100, 1000}));
        times[i] = x_runner.loop().now() - start;
    }
    std::ranges::sort(times);
    return fmt::format("{} reads with a median latency of {:.1f} ms, and at most {:.1f} ms",
                       times.size(), millis_of(times[times.size() / 2]), millis_of(times.back()));
}

Result<std::string> BucketCheck::get_missing() {
    const auto size = call<std::uint64_t>(x_store, &Store::size_of, x_prefix + "missing");
    if (size) {
        return fail(Errc::malformed, "the store has an object that was never written");
    }
    return size.error().code == Errc::not_found ? Result<std::string>("") : fail(size.error());
}

Result<std::string> BucketCheck::list() {
    if (TRY(listed()) != std::set{x_small}) {
        return fail(Errc::malformed,
                    "the listing does not show exactly the object that was written; tiered storage "
                    "needs a store that lists an object at once");
    }
    return "";
}

Result<std::string> BucketCheck::multipart() {
    x_unfinished.insert(x_large);
    const Upload upload = TRY(call<Upload>(x_store, &Store::begin_upload, x_large));
    std::vector<Part> parts;
    parts.push_back(TRY(put_part(upload, 1, {0, kPartBytesMin})));
    parts.push_back(TRY(put_part(upload, 2, {kPartBytesMin, kSmallBytes})));
    TRY(call<void>(x_store, &Store::complete_upload, upload, parts));
    x_unfinished.erase(x_large);
    TRY(expect_range(x_large, {0, x_bytes.size()}));
    return fmt::format("{} MiB written and read", x_bytes.size() >> 20);
}

Result<std::string> BucketCheck::abort() {
    if (x_http != nullptr && x_http->service() == object_store::Service::azure) {
        return "not needed, because Azure discards unfinished uploads after a week";
    }
    const std::string key = x_prefix + "aborted";
    x_unfinished.insert(key);
    const Upload upload = TRY(call<Upload>(x_store, &Store::begin_upload, key));
    TRY(put_part(upload, 1, {0, kSmallBytes}));
    TRY(call<void>(x_store, &Store::abort_uploads, key));
    const Result<Part> late = put_part(upload, 2, {0, kSmallBytes});
    if (late) {
        return fail(Errc::malformed,
                    "the upload still takes parts, so the store does not list or abort unfinished "
                    "uploads; they would take space for ever");
    }
    if (late.error().code != Errc::io_error) {
        return fail(late.error());
    }
    x_unfinished.erase(key);
    return "";
}

Result<std::string> BucketCheck::wrong_checksum() {
    const auto rejects = [this](Checksum kind) {
        return call<bool>(*x_http, &object_store::HttpStore::rejects_wrong_checksum, x_wrong, kind);
    };
    const Checksum kind = x_http->checksum();
    if (TRY(rejects(kind))) {
        return fmt::format("the store rejects a wrong {}", name_of(kind));
    }
    const Checksum other = kind == Checksum::md5 ? Checksum::crc32c : Checksum::md5;
    const std::string_view advice = rejects(other).value_or(false)
                                        ? "set millrace.bucket.checksum="
                                        : "use another store, because it is no better with ";
    return fail(Errc::malformed,
                fmt::format("the store accepts an object with a wrong {}, so it would keep damaged "
                            "uploads; {}{}",
                            name_of(kind), advice, name_of(other)));
}

Result<std::string> BucketCheck::remove() {
    Status aborted;
    for (const std::string& key : x_unfinished) {
        const Status one = call<void>(x_store, &Store::abort_uploads, key);
        aborted = aborted ? one : aborted;
    }
    // One key takes another request than several.
    TRY(call<void>(x_store, &Store::remove, std::vector{x_large, x_wrong}));
    TRY(call<void>(x_store, &Store::remove, std::vector{x_small}));
    TRY(aborted);
    // The step "list" has reported a listing that fails.
    if (const auto left = listed(); left && !left->empty()) {
        return fail(Errc::malformed, "the store still lists objects that were deleted");
    }
    return "";
}

}  // namespace

Result<int> check_bucket(object_store::Configuration configuration) {
    EventRunner runner;
    runner.take_signals();
    const auto files = runtime::make_posix_file_system();
    runtime::ThreadDiskPool threads(runner.loop(), 1);
    const runtime::Runtime runtime{runner.loop(), runner.network(), *files, threads};
    if (auto* const http = std::get_if<object_store::HttpConfiguration>(&configuration)) {
        http->retry_time = kCheckRetryTime;
    }
    configure_log(LogLevel::error, LogFormat::automatic);  // the report says it all
    const auto store = TRY(object_store::open_configured(runtime, configuration));
    return BucketCheck(runner, *store).run();
}

}  // namespace millrace::cli
