#include "registry/server/election.h"

#include <fmt/format.h>

#include "lib/base/limited_log.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {
namespace {

constexpr std::int32_t kSessionMs = 6000;  // the least that brokers allow by default
constexpr Duration kHeartbeatPause = 250ms;
constexpr const char* kGroupProtocol = "millrace-registry";
// A member's metadata and its assignment are one of these letters, followed by a URL. The metadata
// has the member's own URL and last role, and the assignment the writer's URL and the new role.
constexpr std::string_view kWriterRole = "W";
constexpr std::string_view kForwarderRole = "F";
constexpr std::string_view kIneligibleRole = "I";  // only in the metadata

// The writer stays the same for as long as it is a member.
void assign_roles(const kafka::JoinGroupResponse& joined, kafka::SyncGroupRequest& request) {
    const kafka::JoinGroupResponse::Member* writer = nullptr;
    for (const std::string_view role : {kWriterRole, kForwarderRole}) {
        for (const auto& member : joined.members) {
            writer =
                writer == nullptr && as_text(member.metadata).starts_with(role) ? &member : writer;
        }
    }
    const std::string url = writer == nullptr ? "" : to_text(writer->metadata).erase(0, 1);
    for (const auto& member : joined.members) {
        const std::string role(&member == writer ? kWriterRole : kForwarderRole);
        request.assignments.push_back({member.member_id, to_bytes(role + url)});
    }
}

}  // namespace

Election::Election(runtime::Loop& loop, runtime::Network& network, const Options& options)
    : x_loop(loop),
      x_options(options),
      x_cluster(loop, network, options.bootstrap, brisk(options.kafka)),
      x_coordinator{kafka::CoordinatorType::group, options.writer_name()},
      x_elected(loop),
      x_pause(loop) {}

void Election::start() {
    if (x_jobs.size() == 0) {
        x_jobs.start(take_part(), [](const Status&) {});
    }
}

jobs::Job<Election::Writer> Election::writer(Instant deadline) {
    start();
    while (!x_writer) {
        if (x_loop.now() >= deadline) {
            co_return fail(
                Errc::timed_out,
                fmt::format("The group {} has not elected a writer: {}", x_coordinator.key,
                            x_problem.empty() ? "it is rebalancing" : x_problem));
        }
        (void)co_await x_elected.wait(deadline - x_loop.now());
    }
    if (x_writer->url.empty()) {
        co_return fail(Errc::not_found,
                       "No replica may be the writer, because all have leader.eligibility=false");
    }
    co_return *x_writer;
}

jobs::Job<bool> Election::is_member(std::string member) {
    using enum kafka::ErrorCode;
    kafka::HeartbeatRequest request{.group_id = x_coordinator.key,
                                    .generation_id = x_generation,
                                    .member_id = std::move(member)};
    const auto response =
        CO_TRY(co_await ask(x_cluster, x_coordinator, std::move(request), {.versions = {0, 3}}));
    const kafka::ErrorCode code = kafka::top_error(response);
    co_return code == none || code == rebalance_in_progress || code == illegal_generation;
}

jobs::Job<> Election::take_part() {
    for (;;) {
        Status status = co_await join();
        if (status) {
            x_problem.clear();
            x_elected.notify();
            status = co_await send_heartbeats();
        }
        x_writer.reset();
        if (!status && status.error().code != Errc::conflict) {
            if (std::exchange(x_problem, status.error().message) != status.error().message) {
                log_limited(LogLevel::warning, kLogComponent, x_loop.now(), "In the group {}: {}",
                            x_coordinator.key, x_problem);
            }
            (void)co_await x_pause.wait(kHeartbeatPause);
        }
    }
}

// Errors: conflict (the member has to join again at once).
Status Election::check_membership(kafka::ErrorCode code) {
    using enum kafka::ErrorCode;
    if (code == unknown_member_id) {
        x_member.clear();
        x_was_writer = false;
    }
    if (code == unknown_member_id || code == member_id_required || code == rebalance_in_progress ||
        code == illegal_generation) {
        return fail(Errc::conflict, "the group is rebalancing");
    }
    return check_code(code, "the membership is refused");
}

jobs::Job<> Election::join() {
    kafka::JoinGroupRequest request{.group_id = x_coordinator.key,
                                    .session_timeout_ms = kSessionMs,
                                    .rebalance_timeout_ms = kSessionMs,
                                    .member_id = x_member,
                                    .protocol_type = kGroupProtocol};
    const std::string_view role = x_was_writer ? kWriterRole : kForwarderRole;
    request.protocols.push_back(
        {"v1", to_bytes(fmt::format("{}{}://{}", x_options.may_be_elected ? role : kIneligibleRole,
                                    x_options.has_tls ? "https" : "http",
                                    x_options.advertised.to_string()))});
    const auto joined =
        CO_TRY(co_await ask(x_cluster, x_coordinator, std::move(request), {.versions = {1, 5}}));
    x_member = joined.member_id.empty() ? x_member : joined.member_id;
    CO_TRY(check_membership(kafka::top_error(joined)));
    x_generation = joined.generation_id;
    kafka::SyncGroupRequest sync{
        .group_id = x_coordinator.key, .generation_id = x_generation, .member_id = x_member};
    assign_roles(joined, sync);
    const auto synced =
        CO_TRY(co_await ask(x_cluster, x_coordinator, std::move(sync), {.versions = {0, 3}}));
    CO_TRY(check_membership(kafka::top_error(synced)));
    const std::string assignment = to_text(synced.assignment);
    if (assignment.empty()) {
        co_return fail(Errc::malformed, "its leader has assigned nothing");
    }
    x_writer_since = x_was_writer ? x_writer_since : x_generation;
    x_was_writer = assignment.starts_with(kWriterRole);
    x_writer = {assignment.substr(1), x_was_writer, x_member, x_generation, x_writer_since};
    log_info(kLogComponent, "The writer is {}", x_writer->url.empty() ? "missing" : x_writer->url);
    co_return {};
}

jobs::Job<> Election::send_heartbeats() {
    for (;;) {
        (void)co_await x_pause.wait(kHeartbeatPause);
        const auto response =
            CO_TRY(co_await ask(x_cluster, x_coordinator,
                                kafka::HeartbeatRequest{.group_id = x_coordinator.key,
                                                        .generation_id = x_generation,
                                                        .member_id = x_member},
                                {.versions = {0, 3}}));
        CO_TRY(check_membership(kafka::top_error(response)));
    }
}

jobs::Job<> Election::leave() {
    x_jobs.clear();
    x_writer.reset();
    if (!x_member.empty()) {
        CO_TRY(co_await ask(x_cluster, x_coordinator,
                            kafka::LeaveGroupRequest{.group_id = x_coordinator.key,
                                                     .member_id = std::exchange(x_member, {})},
                            {.versions = {0, 2}}));
    }
    co_return {};
}

}  // namespace millrace::registry
