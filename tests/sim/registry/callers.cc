#include "tests/sim/registry/callers.h"

#include <fmt/format.h>

#include "lib/http/connection_pool.h"
#include "lib/jobs/signal.h"
#include "registry/api/call.h"

namespace millrace::sim::schemas {
namespace {

class Caller final : public Program {
 public:
    Caller(const runtime::Runtime& runtime, World& world, IdHistory& ids,
           RegistryWorkload& workload, std::string audited)
        : x_runtime(runtime),
          x_world(world),
          x_ids(ids),
          x_workload(workload),
          x_audited(std::move(audited)),
          x_pause(runtime.loop) {}

    Status start() override {
        x_jobs.start(work(), [](const Status&) {});
        return {};
    }

 private:
    Random& random() { return x_runtime.loop.random(); }
    std::string any_replica() {
        return x_workload.replicas[random().below(x_workload.replicas.size())];
    }

    // Errors: not_found for the status 404, and others if the outcome is unknown.
    jobs::Job<OrderedJson> call(std::string replica, std::string line, std::string body = {},
                                bool is_direct = false) {
        runtime::ConnectionPool pool(x_runtime.loop, x_runtime.network, {replica, kRegistryPort});
        const std::size_t blank = line.find(' ');
        runtime::HttpRequest request{.method = line.substr(0, blank),
                                     .headers = {{":path", line.substr(blank + 1)}},
                                     .body = std::move(body)};
        if (is_direct) {
            request.headers[registry::kForwardedHeader] = "/";
        }
        const auto answer = CO_TRY(co_await jobs::Future<runtime::ReceivedResponse>([&](auto then) {
            pool.send({.request = request,
                       .silence_max = random().chance(0.2) ? 20s : 2s,
                       .done = std::move(then)});
        }));
        x_world.note(replica, "answers", fmt::format("{}: {}", line, answer.text()));
        if (!answer.is_success()) {
            co_return fail(answer.status == 404 ? Errc::not_found : Errc::io_error,
                           std::string(answer.text()));
        }
        co_return registry::read_object(answer.text()).value_or(OrderedJson());
    }

    jobs::Job<> work() {
        while (!x_workload.audited.contains(x_audited)) {
            (void)co_await x_pause.wait(std::chrono::milliseconds(random().between(0, 400)));
            (void)co_await (x_workload.is_auditing ? audit() : register_one());
        }
        co_return {};
    }

    jobs::Job<> register_one() {
        const std::uint64_t number = ++x_ids.offered;
        const bool is_kept = random().chance(0.6);
        const bool is_direct = random().chance(0.3);
        const std::string subject =
            is_kept ? fmt::format("/subjects/kept-{}-{}", number / 40, random().below(2))
                    : fmt::format("/subjects/doomed-{}", number);
        const std::string schema = fmt::format(R"({{"type":"int","number":{}}})", number);
        const std::string replica = any_replica();
        const OrderedJson answer =
            CO_TRY(co_await call(replica, "POST " + subject + "/versions",
                                 ObjectText().text("schema", schema).close(), is_direct));
        const std::int32_t id = registry::number_in(answer, "id").value_or(0);
        if (!x_ids.schemas.emplace(id, schema).second) {
            x_world.violation(
                fmt::format("the id {} is given to {} and to {}", id, x_ids.schemas[id], schema));
        }
        if (x_workload.is_mirror) {
            x_world.violation(replica + " has written to a mirror");
        }
        x_workload.writer = is_direct ? replica : x_workload.writer;
        if (!is_kept) {
            CO_TRY(co_await call(replica, "DELETE " + subject));
            CO_TRY(co_await call(replica, "DELETE " + subject + "?permanent=true"));
            x_workload.deleted.insert(subject);
            co_return {};
        }
        const std::string path = fmt::format("{}/versions/{}", subject,
                                             registry::number_in(answer, "version").value_or(0));
        if (!x_workload.kept.emplace(path, id).second) {
            x_world.violation(path + " is given out twice");
        }
        co_return co_await check_served(any_replica(), fmt::format("/schemas/ids/{}", id), id);
    }

    jobs::Job<> check_served(std::string replica, std::string path, std::int32_t id) {
        const auto answer = co_await call(replica, "GET " + path);
        if (!answer && answer.error().code != Errc::not_found) {
            co_return fail(answer.error());
        }
        const std::string* const schema = answer ? registry::text_in(*answer, "schema") : nullptr;
        if (schema == nullptr || *schema != x_ids.schemas.at(id) ||
            registry::number_in(*answer, "id").value_or(id) != id) {
            x_world.violation(fmt::format("lost: {} serves {} as {}, and the id {} was given to {}",
                                          replica, path, schema == nullptr ? "nothing" : *schema,
                                          id, x_ids.schemas.at(id)));
        }
        co_return {};
    }

    jobs::Job<> audit() {
        for (const auto& [path, id] : x_workload.kept) {
            CO_TRY(co_await check_served(x_audited, path, id));
        }
        for (const std::string& subject : x_workload.deleted) {
            if (co_await call(x_audited, "GET " + subject + "/versions")) {
                x_world.violation(fmt::format("{} serves the deleted {}", x_audited, subject));
            }
        }
        x_workload.audited.insert(x_audited);
        co_return {};
    }

    runtime::Runtime x_runtime;
    World& x_world;
    IdHistory& x_ids;
    RegistryWorkload& x_workload;
    std::string x_audited;
    jobs::Signal x_pause;
    jobs::Jobs x_jobs;
};

}  // namespace

MakeProgram registry_caller(World& world, IdHistory& ids, RegistryWorkload& workload,
                            std::string audited) {
    return [&, audited = std::move(audited)](const runtime::Runtime& runtime, const auto&) {
        return std::make_unique<Caller>(runtime, world, ids, workload, audited);
    };
}

}  // namespace millrace::sim::schemas
