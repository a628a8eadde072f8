// Load on a ZooKeeper server or on an ensemble, whose servers share the connections. Raw protocol, one thread.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <deque>
#include <string_view>
#include <vector>

#include "lib/base/check.h"
#include "lib/runtime/posix_runtime.h"
#include "lib/zk/error_code.h"
#include "tests/bench/zk_session.h"

namespace millrace::bench {
namespace {

constexpr std::string_view kUsage = R"(usage: zk_bench HOST:PORT,... WHAT
  get|set|create CONNECTIONS OUTSTANDING SECONDS BYTES
      prints operations per second, then p50, p99 and the longest latency in us
  fill CONNECTIONS OUTSTANDING NODES BYTES
      the same, for so many creates
  connect SESSIONS SECONDS
      all at once; prints sessions opened per second
  watch SESSIONS
      one node; prints the us from a write to the last event
)";

constexpr Duration kWarmUp = 1s;
constexpr Duration kConnectTimeout = 60s;
constexpr Duration kRetryAfter = 10ms;
// Java's server has a backlog of 50.
constexpr std::size_t kConnectingMax = 40;

using Servers = std::vector<runtime::Endpoint>;

[[noreturn]] void finish(const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
    std::_Exit(0);
}

// --- get, set, create, fill

struct LoadSettings {
    std::string operation;
    int connections = 1;
    int outstanding = 1;
    int amount = 5;  // seconds, or nodes
    std::size_t bytes = 100;
};

// What all connections add to.
struct Tally {
    bool counting = false;
    Instant began;
    std::uint64_t nodes_left = UINT64_MAX;  // to be created
    std::uint64_t under_way = 0;
    std::function<void()> session_prepared = [] {};
    std::vector<std::int64_t> latencies_us;

    [[noreturn]] void report(Instant now) {
        CHECK(!latencies_us.empty(), "no request was answered");
        const double seconds = static_cast<double>((now - began).count()) / 1e9;
        const auto per_second = static_cast<double>(latencies_us.size()) / seconds;
        std::ranges::sort(latencies_us);
        const auto at = [&](double share) {
            return latencies_us[static_cast<std::size_t>(
                static_cast<double>(latencies_us.size() - 1) * share)];
        };
        finish(fmt::format("{:.0f} {} {} {}", per_second, at(0.5), at(0.99), at(1)));
    }
};

class LoadSession final : public ZkSession {
 public:
    LoadSession(runtime::Loop& loop, const LoadSettings& settings, int id, Tally& tally)
        : x_loop(loop),
          x_settings(settings),
          x_path(fmt::format("/{:x}-{}", loop.random().below(1 << 24), id)),
          x_tally(tally) {}

 private:
    void opened() override { create(x_path, x_settings.bytes); }

    void answered(std::int32_t error) override {
        CHECK(error == 0, "the server refused a request of the bench");
        if (!std::exchange(x_prepared, true)) {
            x_tally.session_prepared();
            for (int i = 0; i < x_settings.outstanding; ++i) {
                request();
            }
            return;
        }
        --x_tally.under_way;
        if (x_tally.counting) {
            x_tally.latencies_us.push_back((x_loop.now() - x_sent.front()).count() / 1000);
        }
        x_sent.pop_front();
        request();
        if (x_tally.under_way == 0) {
            x_tally.report(x_loop.now());
        }
    }

    void request() {
        if (x_tally.nodes_left == 0) {
            return;
        }
        x_sent.push_back(x_loop.now());
        ++x_tally.under_way;
        if (x_settings.operation == "get") {
            get(x_path);
        } else if (x_settings.operation == "set") {
            set(x_path, x_settings.bytes);
        } else {
            --x_tally.nodes_left;
            create(fmt::format("{}/n{}", x_path, ++x_created), x_settings.bytes);
        }
    }

    runtime::Loop& x_loop;
    const LoadSettings& x_settings;
    std::string x_path;
    Tally& x_tally;
    std::deque<Instant> x_sent;
    std::uint64_t x_created = 0;
    bool x_prepared = false;
};

int run_load(const Servers& servers, const LoadSettings& settings) {
    const auto posix = runtime::make_posix_runtime({.disk_threads = 1});
    runtime::Runtime runtime = posix->get();
    Tally tally;
    const auto begin = [&] {
        tally.counting = true;
        tally.began = runtime.loop.now();
    };
    if (settings.operation == "fill") {
        tally.nodes_left = static_cast<std::uint64_t>(settings.amount);
        begin();
    } else {
        // A cold server may need seconds to open the sessions.
        tally.session_prepared = [&, left = settings.connections]() mutable {
            if (--left == 0) {
                runtime.loop.run_after(kWarmUp, begin);
                runtime.loop.run_after(kWarmUp + std::chrono::seconds(settings.amount),
                                       [&] { tally.report(runtime.loop.now()); });
            }
        };
    }
    std::vector<std::unique_ptr<LoadSession>> sessions;
    for (int i = 0; i < settings.connections; ++i) {
        sessions.push_back(std::make_unique<LoadSession>(runtime.loop, settings, i, tally));
        runtime.network.connect(servers[static_cast<std::size_t>(i) % servers.size()],
                                kConnectTimeout, [session = sessions.back().get()](auto stream) {
                                    CHECK(stream.has_value(), "cannot connect to the server");
                                    session->start(std::move(*stream));
                                });
    }
    return posix->run();
}

// --- connect, watch

// Opens many sessions, so many at a time, and each again until it is open.
class Crowd {
 public:
    // all_open is called once.
    Crowd(const runtime::Runtime& runtime, const Servers& servers, std::function<void()> all_open)
        : x_runtime(runtime), x_servers(servers), x_all_open(std::move(all_open)) {}

    void open(std::size_t sessions, std::size_t at_a_time) {
        for (std::size_t i = 0; i < sessions; ++i) {
            x_members.push_back(std::make_unique<Member>(*this, i));
        }
        for (std::size_t i = 0; i < std::min(sessions, at_a_time); ++i) {
            connect_next();
        }
    }
    std::size_t ready() const { return x_ready; }

    // Each is told of the next write to the path.
    void watch(std::string path) { x_watched = std::move(path); }
    void write() {
        x_written = x_runtime.loop.now();
        x_members.front()->set(x_watched, 1);
    }

 private:
    class Member final : public ZkSession {
     public:
        Member(Crowd& crowd, std::size_t id) : x_crowd(crowd), x_id(id) {}

        void connect() {
            x_crowd.x_runtime.network.connect(x_crowd.x_servers[x_id % x_crowd.x_servers.size()],
                                              kConnectTimeout, [this](auto stream) {
                                                  if (stream) {
                                                      start(std::move(*stream));
                                                  } else {
                                                      connect_again();
                                                  }
                                              });
        }

     private:
        void opened() override {
            if (x_crowd.x_watched.empty()) {
                become_ready();
            } else if (x_id == 0) {
                create(x_crowd.x_watched, 1);
            } else {
                get(x_crowd.x_watched, true);
            }
        }
        void answered(std::int32_t error) override {
            if (error == static_cast<std::int32_t>(zk::ErrorCode::no_node) && x_id != 0) {
                // The first one has not made it yet, or this server has not heard of it.
                x_crowd.x_runtime.loop.run_after(kRetryAfter,
                                                 [this] { get(x_crowd.x_watched, true); });
                return;
            }
            CHECK(error == 0, "the server refused a request of the bench");
            // The first one writes, and has no watch.
            if (!x_ready) {
                become_ready();
            }
        }
        void become_ready() {
            x_ready = true;
            x_crowd.member_ready();
        }
        void notified() override { x_crowd.member_notified(); }
        void lost(const Status& why) override {
            if (x_ready) {
                ZkSession::lost(why);
            }
            connect_again();
        }
        void connect_again() {
            x_crowd.x_runtime.loop.run_after(kRetryAfter, [this] { connect(); });
        }

        Crowd& x_crowd;
        std::size_t x_id;
        bool x_ready = false;
    };

    void connect_next() {
        if (x_begun < x_members.size()) {
            x_members[x_begun++]->connect();
        }
    }
    void member_ready() {
        connect_next();
        if (++x_ready == x_members.size()) {
            x_all_open();
        }
    }
    void member_notified() {
        if (++x_notified == x_members.size() - 1) {
            finish(fmt::format("{}", (x_runtime.loop.now() - x_written).count() / 1000));
        }
    }

    runtime::Runtime x_runtime;
    const Servers& x_servers;
    std::function<void()> x_all_open;
    std::vector<std::unique_ptr<Member>> x_members;
    std::string x_watched;
    Instant x_written;
    std::size_t x_begun = 0;
    std::size_t x_ready = 0;
    std::size_t x_notified = 0;
};

int run_connect(const Servers& servers, std::size_t sessions, int seconds) {
    const auto posix = runtime::make_posix_runtime({.disk_threads = 1});
    runtime::Loop& loop = posix->get().loop;
    const Instant began = loop.now();
    Crowd* all = nullptr;
    const auto report = [&] {
        const double took = static_cast<double>((loop.now() - began).count()) / 1e9;
        finish(fmt::format("{:.0f}", static_cast<double>(all->ready()) / took));
    };
    Crowd crowd(posix->get(), servers, report);
    all = &crowd;
    loop.run_after(std::chrono::seconds(seconds), report);
    crowd.open(sessions, sessions);
    return posix->run();
}

int run_watch(const Servers& servers, std::size_t sessions) {
    const auto posix = runtime::make_posix_runtime({.disk_threads = 1});
    Crowd* all = nullptr;
    Crowd crowd(posix->get(), servers, [&all] { all->write(); });
    all = &crowd;
    crowd.watch(fmt::format("/watched-{:x}", posix->get().loop.random().next()));
    crowd.open(sessions + 1, kConnectingMax);
    return posix->run();
}

int run(const std::vector<std::string>& words) {
    Servers servers;
    std::string_view rest = words[0];
    while (!rest.empty()) {
        const std::string_view one = rest.substr(0, rest.find(','));
        const auto server = runtime::Endpoint::parse(one);
        CHECK(server.has_value(), "a server is HOST:PORT");
        servers.push_back(*server);
        rest.remove_prefix(std::min(one.size() + 1, rest.size()));
    }
    const auto number = [&words](std::size_t i) { return std::atoi(words[i].c_str()); };
    const std::string& what = words[1];
    if (what == "connect" && words.size() == 4) {
        return run_connect(servers, static_cast<std::size_t>(number(2)), number(3));
    }
    if (what == "watch" && words.size() == 3) {
        return run_watch(servers, static_cast<std::size_t>(number(2)));
    }
    if (words.size() == 6) {
        return run_load(
            servers, {what, number(2), number(3), number(4), static_cast<std::size_t>(number(5))});
    }
    fmt::print(stderr, "{}", kUsage);
    return 2;
}

}  // namespace
}  // namespace millrace::bench

int main(int argc, char** argv) {
    if (argc < 3) {
        fmt::print(stderr, "{}", millrace::bench::kUsage);
        return 2;
    }
    return millrace::bench::run({argv + 1, argv + argc});
}
