#include "broker/backup/take/instant.h"

#include <algorithm>
#include <array>

#include "broker/api/call/links.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/text.h"

namespace millrace::broker::backup {
namespace {

// Brokers that are far apart or very busy need the longer limits.
constexpr auto kHoldLimitsMs = std::to_array({20, 20, 40, 80, 160});
constexpr Duration kHoldRetry = 50ms;

using Bodies = std::map<std::int32_t, Result<Bytes>>;

// Asks the brokers that have no error so far. This one comes last, since it works in the same turn.
Job<Bodies> ask_all(ControlContext& context, Bodies brokers, Work kind, kafka::HoldOrder order) {
    std::vector<std::int32_t> ids;
    for (const auto& [id, before] : brokers) {
        if (before) {
            ids.insert(id == context.services.broker_id ? ids.end() : ids.begin(), id);
        }
    }
    const auto call = [&](std::int32_t id) { return context.call(id, kind, body_of(order)); };
    auto answers = to_vector<Future<Bytes>>(ids, call);
    for (std::size_t i = 0; i < ids.size(); ++i) {
        brokers.at(ids[i]) = co_await answers[i];
    }
    co_return brokers;
}

std::ptrdiff_t count_answered(const Bodies& bodies) {
    return std::ranges::count_if(bodies,
                                 [](const auto& entry) { return entry.second.has_value(); });
}

// The restore of one topic can have the same mark as an earlier one of the whole cluster.
const kafka::RestoreOrder* restore_of(const ControlContext& context, const kafka::Uuid& topic_id) {
    const kafka::RestoreOrder* order =
        find_by(context.watch.value().restores, topic_id, &kafka::RestoreOrder::new_topic_id);
    return order != nullptr ? order : context.watch.last_whole();
}

// A partition that is being moved has the old and the new replicas. Their brokers join `keys`.
std::vector<archive::KnownTopic> known_topics(const ControlContext& context,
                                              archive::Fingerprints& keys) {
    std::vector<archive::KnownTopic> topics;
    for (const auto& [name, cached] : context.services.metadata.topics()) {
        if (cached.id.is_zero() || cached.partitions.empty()) {
            continue;
        }
        archive::KnownTopic& topic = topics.emplace_back(cached.id, name, INT16_MAX);
        const auto count = static_cast<std::size_t>(cached.partitions.rbegin()->first) + 1;
        topic.leaders.resize(count, -1);
        topic.leader_epochs.resize(count, -1);
        for (const auto& [index, state] : cached.partitions) {
            for (const std::int32_t id : state.replicas) {
                keys.try_emplace(id);
            }
            topic.leaders.begin()[index] = state.leader;
            topic.leader_epochs.begin()[index] = state.leader_epoch;
            topic.replica_count = static_cast<std::int16_t>(
                std::clamp<std::ptrdiff_t>(std::ssize(state.replicas), 1, topic.replica_count));
        }
        const api::Links& links = *context.services.links;
        topic.is_mirror = links.is_mirror(name);
        if (links.keeps_log_start(name)) {
            topic.keeps_start_below = topic.is_mirror ? INT32_MAX : links.epoch_floor(name);
        }
        const std::string mark =
            value_or(context.services.cluster.config_of(controller::paths::topic_entity(name)),
                     std::string(settings::kRestoreSetting), "");
        topic.is_left_out =
            !mark.empty() && is_being_restored(mark, restore_of(context, cached.id));
    }
    return topics;
}

// The topics that were there at any time of the hold.
std::vector<archive::KnownTopic> merge_topics(std::vector<archive::KnownTopic> before,
                                              std::vector<archive::KnownTopic> after) {
    std::map<kafka::Uuid, std::size_t> places;
    std::set<std::string> names;
    for (const archive::KnownTopic& topic : after) {
        places.emplace(topic.id, places.size());
        names.insert(topic.name);
    }
    for (archive::KnownTopic& topic : before) {
        topic.earlier_count = topic.leaders.size();
        if (const auto place = places.find(topic.id); place != places.end()) {
            after[place->second].earlier_count = topic.earlier_count;
        } else if (!names.contains(topic.name)) {
            after.push_back(std::move(topic));
        }
    }
    return after;
}

}  // namespace

bool is_being_restored(std::string_view mark, const kafka::RestoreOrder* order) {
    if (order == nullptr || mark != std::to_string(order->epoch_floor)) {
        return true;
    }
    const RestoreState state = state_of(*order);
    return state != RestoreState::opening && state != RestoreState::unconfirmed &&
           state != RestoreState::done;
}

Job<HeldInstant> hold_cluster(ControlContext& context) {
    Bodies brokers;
    for (const std::int32_t id : context.live_brokers()) {
        brokers[id] = Bytes();
    }
    brokers = CO_TRY(co_await ask_all(context, brokers, Work::greet, {}));
    HeldInstant instant;
    for (const auto& [id, body] : brokers) {
        instant.keys[id] = words_of(body ? as_text(*body) : "", " ");
    }
    kafka::HoldOrder order;
    Bodies released;
    for (const int limit_ms : kHoldLimitsMs) {
        order = {context.broker.loop().random().between(1, INT64_MAX / 2), limit_ms};
        instant.topics = known_topics(context, instant.keys);
        brokers = CO_TRY(co_await ask_all(context, brokers, Work::hold, order));
        instant.time_ms = context.broker.now_ms();
        released = CO_TRY(co_await ask_all(context, brokers, Work::release, order));
        if (count_answered(released) == count_answered(brokers)) {
            break;
        }
        CO_TRY(co_await jobs::after(context.broker.loop(), kHoldRetry));
    }
    const Bodies reports = CO_TRY(co_await ask_all(context, released, Work::report, order));
    instant.topics = merge_topics(std::move(instant.topics), known_topics(context, instant.keys));
    for (const auto& [id, body] : reports) {
        auto report = body ? message_in<kafka::PositionReport>(*body) : fail(body.error());
        instant.reports.emplace(
            id, report ? Result<std::vector<archive::Position>>(std::move(report->positions))
                       : fail(report.error()));
    }
    co_return instant;
}

}  // namespace millrace::broker::backup
