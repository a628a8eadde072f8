#include "registry/server/topic_reader.h"

#include <fmt/format.h>

#include "lib/base/limited_log.h"
#include "lib/kafka/admin/topics.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {
namespace {

constexpr std::int32_t kFetchWaitMs = 1000;
constexpr Duration kReadRetry = 100ms;
constexpr Duration kRoundTime = 1s;
constexpr Duration kIdleTime = 3600s;

// A request that names a leader epoch cannot succeed once that is over, so it is not repeated.
template <class Request>
kafka::ClusterClient::Plan<Request> once(std::int16_t least, std::int16_t greatest) {
    return {.versions = {least, greatest},
            .error_of = kafka::partition_error<kafka::ResponseOf<Request>>,
            .retries_most = 1};
}

}  // namespace

TopicReader::TopicReader(runtime::Loop& loop, runtime::Network& network, const Options& options)
    : x_loop(loop),
      x_options(options),
      x_leader{{options.topic, kafka::PartitionId(0)}},
      x_fetches(loop, network, options.bootstrap, brisk(options.kafka)),
      x_questions(loop, network, options.bootstrap, brisk(options.kafka)),
      x_wanted(loop),
      x_progress(loop),
      x_pause(loop) {
    x_jobs.start(follow(), [](const Status&) {});
    x_jobs.start(serve_catch_ups(), [](const Status&) {});
}

jobs::Job<std::optional<TopicReader::Leadership>> TopicReader::locate(
    kafka::ClusterClient& cluster) {
    const auto topic = CO_TRY(co_await find_topic(cluster, x_options.topic));
    if (!topic && x_leadership) {
        co_return fail(
            Errc::not_found,
            "it has been deleted; restore it, or restart the registry to go on without its schemas");
    }
    if (!topic) {
        co_return std::nullopt;
    }
    CO_TRY(check_code(topic->error, "its metadata is refused"));
    if (topic->partitions.empty()) {
        co_return fail(Errc::not_found, "it has no partition yet");
    }
    // Registries write to the first partition only, so further ones do no harm while they are empty.
    for (std::int32_t other = 1; other < std::ssize(topic->partitions); ++other) {
        auto call = admin::list_offset({x_options.topic, kafka::PartitionId(other)}, {});
        const auto end = CO_TRY(admin::only(co_await ask(cluster, std::move(call))));
        if (end.offset > 0) {
            co_return fail(
                Errc::invalid_argument,
                "it has records beyond partition 0; copy all into a topic with one partition");
        }
    }
    co_return Leadership{topic->id, topic->partitions.begin()->second.newest_epoch.value()};
}

jobs::Job<std::int64_t> TopicReader::list_offset(kafka::ClusterClient& cluster, Leadership at,
                                                 std::int64_t which) {
    const kafka::TopicPartition& of = x_leader.partition;
    auto call = admin::list_offset(of, {which, true, {{of, at.epoch}}}).versions({5, 7}).retries(1);
    const auto found = admin::only(co_await ask(cluster, std::move(call)));
    CO_TRY(check_code(admin::refusal_of(found), "its offsets are refused"));
    co_return CO_TRY(found).offset;
}

jobs::Job<> TopicReader::follow() {
    for (;;) {
        const Status read = co_await read_more();
        x_progress.notify();
        if (read) {
            x_problem.clear();
            continue;
        }
        if (std::exchange(x_problem, read.error().message) != read.error().message) {
            log_limited(LogLevel::warning, kLogComponent, x_loop.now(),
                        "The topic {} cannot be read: {}", x_options.topic, x_problem);
        }
        (void)co_await x_pause.wait(kReadRetry);
    }
}

jobs::Job<bool> TopicReader::is_log_intact(Leadership found) {
    if (!x_leadership || x_must_reload || found.topic_id != x_leadership->topic_id ||
        found.epoch < x_leadership->epoch ||
        std::int64_t{found.epoch} - x_leadership->epoch >= kEpochJump) {
        co_return false;
    }
    if (x_replay.last_epoch() < 0) {
        co_return true;
    }
    kafka::OffsetForLeaderEpochRequest request{.replica_id = -1};
    request.topics.push_back(
        {x_options.topic,
         {{.current_leader_epoch = found.epoch, .leader_epoch = x_replay.last_epoch()}}});
    const auto response = CO_TRY(co_await ask(x_fetches, x_leader, std::move(request),
                                              once<kafka::OffsetForLeaderEpochRequest>(3, 4)));
    CO_TRY(check_code(kafka::partition_error(response), "the end of its epoch is refused"));
    const auto& end = response.topics[0].partitions[0];
    co_return end.leader_epoch == x_replay.last_epoch() && end.end_offset >= position();
}

jobs::Job<> TopicReader::take_over(Leadership found) {
    const bool is_intact = CO_TRY(co_await is_log_intact(found));
    if (!is_intact) {
        const std::int64_t start =
            CO_TRY(co_await list_offset(x_fetches, found, admin::kEarliestTimestamp));
        if (x_leadership) {
            log_warning(kLogComponent,
                        "The log of {} may have been cut or replaced, so it is read again",
                        x_options.topic);
        }
        x_replay.restart(start, found.topic_id);
        // Compaction does not move the start of a log, so records with unknown ids are deleted.
        if (start > 0) {
            remember_id("*", static_cast<std::int32_t>(kEpochJump * kIdsPerEpoch));
        }
        x_is_loaded = false;
        x_must_reload = false;
    }
    x_leadership = found;
    co_return {};
}

jobs::Job<> TopicReader::read_more() {
    const auto found = CO_TRY(co_await locate(x_fetches));
    if (!found) {
        x_is_loaded = true;
        co_return co_await x_pause.wait(kRoundTime);
    }
    if (found != x_leadership || x_must_reload) {
        CO_TRY(co_await take_over(*found));
    }
    kafka::FetchRequest request{.max_wait_ms = x_is_loaded ? kFetchWaitMs : 0,
                                .min_bytes = 1,
                                .max_bytes = kFetchBytes,
                                .isolation_level = 1};
    request.topics.push_back({.topic = x_options.topic,
                              .partitions = {{.current_leader_epoch = found->epoch,
                                              .fetch_offset = position(),
                                              .partition_max_bytes = kFetchBytes}}});
    const auto response = CO_TRY(
        co_await ask(x_fetches, x_leader, std::move(request), once<kafka::FetchRequest>(9, 12)));
    const kafka::ErrorCode code = kafka::partition_error(response);
    x_must_reload = code == kafka::ErrorCode::offset_out_of_range;
    CO_TRY(check_code(code, "the fetch is refused"));
    const auto& fetched = response.topics[0].partitions[0];
    if (const Status taken = x_replay.take(fetched, x_loop.now()); !taken) {
        co_return with_context(fmt::format("at offset {}", position()), taken);
    }
    if (!x_is_loaded && position() >= fetched.last_stable_offset) {
        x_is_loaded = true;
        log_info(kLogComponent, "Read {} up to offset {}: {} subjects", x_options.topic, position(),
                 state().subjects().size());
    }
    co_return {};
}

jobs::Job<> TopicReader::reach_end() {
    const auto found = CO_TRY(co_await locate(x_questions));
    if (!found) {
        co_return {};
    }
    const std::int64_t end =
        CO_TRY(co_await list_offset(x_questions, *found, admin::kLatestTimestamp));
    if (!x_leadership) {
        x_pause.notify();
    }
    const Instant deadline = x_loop.now() + kRoundTime;
    while (x_leadership != found || !x_is_loaded || position() < end) {
        if (x_loop.now() >= deadline) {
            co_return fail(Errc::timed_out, "this replica is still reading it");
        }
        (void)co_await x_progress.wait(deadline - x_loop.now());
    }
    co_return {};
}

jobs::Job<> TopicReader::serve_catch_ups() {
    for (;;) {
        if (x_round_wanted <= x_round_done) {
            (void)co_await x_wanted.wait(kIdleTime);
            continue;
        }
        const std::uint64_t round = ++x_rounds_begun;
        if (co_await reach_end()) {
            x_round_done = round;
            x_progress.notify();
        } else {
            (void)co_await x_progress.wait(kReadRetry);
        }
    }
}

jobs::Job<> TopicReader::catch_up(Instant deadline) {
    const std::uint64_t round = x_rounds_begun + 1;
    x_round_wanted = round;
    x_wanted.notify();
    while (x_round_done < round || (x_leadership && !x_is_loaded)) {
        if (x_loop.now() >= deadline) {
            co_return fail(
                Errc::timed_out,
                fmt::format("the end of the topic {} was not reached: {}", x_options.topic,
                            x_problem.empty() ? "the brokers do not answer" : x_problem));
        }
        (void)co_await x_progress.wait(deadline - x_loop.now());
    }
    co_return {};
}

jobs::Job<> TopicReader::read_past(std::int64_t offset, Instant deadline) {
    while (position() <= offset) {
        if (x_loop.now() >= deadline) {
            co_return fail(Errc::timed_out, "the committed records were not read back in time");
        }
        (void)co_await x_progress.wait(deadline - x_loop.now());
    }
    co_return {};
}

}  // namespace millrace::registry
