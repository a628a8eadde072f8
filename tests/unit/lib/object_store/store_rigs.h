// Stores whose calls a test can wait for: in a simulated world, and in a real directory.
#pragma once

#include <catch2/catch.hpp>
#include <filesystem>

#include "lib/object_store/keys.h"
#include "lib/runtime/epoll/epoll_loop.h"
#include "lib/runtime/epoll/epoll_network.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/posix/thread_disk_pool.h"
#include "tests/sim/bucket/bucket_server.h"

namespace millrace::object_store {

using Settings = std::map<std::string, std::string>;
using Sizes = std::map<std::string, std::uint64_t>;

inline std::string pattern(std::size_t size, std::uint64_t seed = 1) {
    Random random(seed);
    std::string bytes;
    while (bytes.size() < std::min<std::size_t>(size, 4099)) {
        bytes.push_back(static_cast<char>(random.next()));
    }
    while (bytes.size() < size) {
        bytes += bytes.substr(0, size - bytes.size());
    }
    return bytes;
}

inline SharedBytes shared(std::string_view text) {
    return SharedBytes(to_bytes(text));
}

template <class T>
T must(Result<T> result) {
    INFO((result ? "" : result.error().to_string()));
    REQUIRE(result.has_value());
    return take_value(std::move(result));
}

template <class T>
void must_fail(const Result<T>& result, Errc code, const std::string& words) {
    REQUIRE(!result.has_value());
    INFO(result.error().to_string());
    REQUIRE(result.error().code == code);
    REQUIRE(result.error().message.contains(words));
}

class Rig {
 public:
    virtual ~Rig() = default;

    virtual Store& store() = 0;
    // Runs the task in a turn of the store's loop, and then turns until the condition holds.
    virtual void run(runtime::Task task, const std::function<bool()>& until) = 0;

    template <class T, class Method, class... Arguments>
    Result<T> call(Method method, const Arguments&... arguments) {
        std::optional<Result<T>> result;
        run(
            [&] {
                (store().*method)(arguments..., [&result](Result<T> answer) {
                    REQUIRE(!result);
                    result = std::move(answer);
                });
                REQUIRE(!result);
            },
            [&result] { return result.has_value(); });
        return std::move(*result);
    }

    Status put(const std::string& key, std::string_view bytes) {
        return call<void>(&Store::put, key, shared(bytes));
    }
    Result<std::string> get(const std::string& key, std::uint64_t bytes_max = 1 << 30) {
        return to_text(TRY(call<SharedBytes>(&Store::get, key, bytes_max)).view());
    }
    Result<std::string> get_range(const std::string& key, Range range) {
        return to_text(TRY(call<SharedBytes>(&Store::get_range, key, range)).view());
    }
    Result<std::uint64_t> size_of(const std::string& key) {
        return call<std::uint64_t>(&Store::size_of, key);
    }
    Status remove(const std::vector<std::string>& keys) { return call<void>(&Store::remove, keys); }
    Result<Upload> begin(const std::string& key) { return call<Upload>(&Store::begin_upload, key); }
    Result<Part> put_part(const Upload& upload, std::uint32_t number, std::string_view bytes) {
        return call<Part>(&Store::put_part, upload, number, shared(bytes));
    }
    Status complete(const Upload& upload, const std::vector<Part>& parts) {
        return call<void>(&Store::complete_upload, upload, parts);
    }
    Status abort(const std::string& key) { return call<void>(&Store::abort_uploads, key); }

    Result<Sizes> list(const std::string& prefix) {
        Sizes sizes;
        Listing page;
        pages = 0;
        do {
            page = TRY(call<Listing>(&Store::list, prefix, page.next));
            pages += 1;
            for (const Object& object : page.objects) {
                REQUIRE(sizes.emplace(object.key, object.size).second);
            }
        } while (!page.next.empty());
        return sizes;
    }

    int pages = 0;  // of the last listing
};

// The machines "bucket" and "client". The client's disk has the directory /tier.
class SimulatedRig : public Rig {
 public:
    explicit SimulatedRig(std::uint64_t seed = 1) : world(seed) {
        sim::add_bucket_machine(world, bucket, faults);
        world.add_machine("client", {}, [this](const runtime::Runtime& runtime, const auto&) {
            auto client = std::make_unique<Client>(runtime);
            x_client = client.get();
            return client;
        });
        world.start("bucket");
        world.start("client");
        with_files([](auto& files) { must(files.make_durable_directories("/tier")); });
        open_s3();
    }

    // The changes are named without the prefix of the settings.
    void open_s3(const Settings& changes = {}) {
        Settings settings = bucket.settings("p");
        for (const auto& [name, value] : changes) {
            settings["millrace.bucket." + name] = value;
        }
        x_client->store = must(open_store(x_client->runtime, sim::source_of(settings)));
    }
    void open_directory() {
        x_client->store = must(open_store(
            x_client->runtime, sim::source_of({{"millrace.bucket.url", "file:///tier"}})));
    }
    runtime::Loop& loop() { return x_client->runtime.loop; }
    void close() { x_client->store.reset(); }

    void with_files(const std::function<void(runtime::FileSystem&)>& work) {
        bool is_done = false;
        run(
            [&] {
                x_client->runtime.disk.submit_to(
                    runtime::ThreadGroup::shared, [&] { work(x_client->runtime.files); },
                    [&is_done] { is_done = true; });
            },
            [&is_done] { return is_done; });
    }
    void write_file(const std::string& path, std::string_view text) {
        with_files([&](auto& files) { must(files.replace_file(path, as_bytes(text))); });
    }

    Store& store() override { return *x_client->store; }
    void run(runtime::Task task, const std::function<bool()>& until) override {
        const Instant start = world.now();
        x_client->runtime.loop.post(std::move(task));
        REQUIRE(world.run_until(until, 600s));
        CAPTURE(world.violations());
        REQUIRE(world.violations().empty());
        took = world.now() - start;
    }

    // The next request of the kind has the fault.
    void fail_once(sim::BucketRequest kind, sim::BucketFault fault) {
        faults.choose = [kind, fault](sim::BucketRequest next) mutable {
            return next == kind ? std::exchange(fault, sim::BucketFault::none)
                                : sim::BucketFault::none;
        };
    }
    void answer_always(const runtime::HttpResponse& response) {
        faults.intercept = [response](const runtime::HttpRequest&) { return response; };
    }

    sim::Bucket bucket;
    sim::BucketFaults faults;
    sim::World world;
    Duration took{};  // by the last call

 private:
    struct Client : sim::Program {
        explicit Client(const runtime::Runtime& given) : runtime(given) {}
        Status start() override { return {}; }

        runtime::Runtime runtime;
        std::unique_ptr<Store> store;
    };

    Client* x_client = nullptr;
};

// A store on the real loop, network and disk.
class RealRig : public Rig {
 public:
    explicit RealRig(Settings settings) : x_settings(std::move(settings)) {}

    std::unique_ptr<Store> open_another() {
        return must(
            open_store({x_loop, x_network, *x_files, x_threads}, sim::source_of(x_settings)));
    }

    Store& store() override { return *x_store; }
    void run(runtime::Task task, const std::function<bool()>& until) override {
        x_loop.post(std::move(task));
        while (!until()) {
            x_loop.run_turn(1s);
        }
    }

 private:
    const Settings x_settings;
    runtime::EpollLoop x_loop;
    runtime::EpollNetwork x_network{x_loop};
    const std::unique_ptr<runtime::FileSystem> x_files = runtime::make_posix_file_system();
    runtime::ThreadDiskPool x_threads{x_loop, 1};
    const std::unique_ptr<Store> x_store = open_another();
};

// The directory `root`, inside a temporary one.
struct TemporaryRoot {
    TemporaryRoot() {
        REQUIRE(::mkdtemp(outside.data()) != nullptr);
        root = outside + "/tier";
        std::filesystem::create_directory(root);
    }
    ~TemporaryRoot() { std::filesystem::remove_all(outside); }

    std::string outside = std::filesystem::temp_directory_path() / "millrace-store-XXXXXX";
    std::string root;
};

struct RealDirectoryRig : TemporaryRoot, RealRig {
    RealDirectoryRig() : RealRig(Settings{{"millrace.bucket.url", "file://" + root}}) {}
};

}  // namespace millrace::object_store
