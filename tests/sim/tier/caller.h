// A machine without faults, from which the scenario calls the brokers and the coordinator.
#pragma once

#include <optional>
#include <string>

#include "lib/base/check.h"
#include "tests/sim/link/site.h"

namespace millrace::sim::tier {

class Caller {
 public:
    // The world and the site outlive it.
    Caller(World& world, const link::Site& site, const std::string& name) : x_world(world) {
        world.add_machine(name, {}, [this, &site, name](const auto& runtime, const auto&) {
            auto client = std::make_unique<Client>(runtime, site, name);
            x_client = client.get();
            return client;
        });
        world.start(name);
    }

    const runtime::Runtime& runtime() const { return x_client->runtime; }
    kafka::ClusterClient& cluster() { return x_client->cluster; }

    // Runs the world until `begin`, which is called on the machine's loop, has given a result.
    template <class T, class Begin>
    Result<T> await(const Begin& begin) {
        std::optional<Result<T>> answer;
        runtime().loop.post(
            [&] { begin([&answer](Result<T> result) { answer = std::move(result); }); });
        const bool is_answered = x_world.run_until([&] { return answer.has_value(); }, 300s);
        CHECK(is_answered, "every call of the client ends");
        return std::move(answer).value_or(fail(Errc::timed_out, "no answer"));
    }

    // On the machine's loop. The errors of partitions are left to the caller.
    template <class Request>
    void call(const kafka::Target& target, const Request& request, std::int16_t version,
              std::function<void(Result<kafka::ResponseOf<Request>>)> then) {
        x_client->cluster.call<Request>(target, request, std::move(then),
                                        {.versions = {version, version}, .retries_most = 2});
    }

    template <class Request>
    Result<kafka::ResponseOf<Request>> ask(const kafka::Target& target, const Request& request,
                                           std::int16_t version) {
        return await<kafka::ResponseOf<Request>>(
            [&](const auto& then) { call(target, request, version, then); });
    }

 private:
    struct Client : Program {
        Client(const runtime::Runtime& given, const link::Site& site, const std::string& name)
            : runtime(given),
              cluster(given.loop, given.network, site.bootstrap(), cluster_options(name)) {}
        Status start() override { return {}; }

        runtime::Runtime runtime;
        kafka::ClusterClient cluster;
    };

    World& x_world;
    Client* x_client = nullptr;  // it runs as long as the world
};

}  // namespace millrace::sim::tier
