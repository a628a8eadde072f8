#include "broker/link/control/link_orders.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/link/model/topic_status.h"

namespace millrace::broker::link {
namespace {

using kafka::LinkAction;
using kafka::LinkRemedy;
using mirror::Phase;
using mirror::StopCause;

constexpr Duration kMetadataAgeMax = 5s;

// What an order changes, in this order.
struct OrderPlan {
    std::function<void(LinkRecord&)> change_link = nullptr;
    std::vector<MirrorWriter::Change> writes = {};
    std::vector<std::string> deleted_topics = {};
    bool deletes_link = false;
    std::vector<std::string> concerned = {};
    std::vector<std::string> losses = {};

    void write(const MirrorTopic& topic, NextRecord next) {
        if (next) {
            writes.push_back({topic.name, topic.record->revision, std::move(next)});
        }
    }
};

std::unexpected<Error> refuse_order(std::string why) {
    return fail(Errc::invalid_argument, std::move(why));
}

// The topics of the link among these. The schemas that came unasked leave with the last mirror,
// unless that is only rescued from a stop.
std::vector<MirrorTopic> chosen_topics(const LinkContext& link, const std::set<std::string>& names,
                                       bool is_cut_over) {
    std::vector<MirrorTopic> topics = link.topics();
    const bool are_last = is_cut_over && std::ranges::all_of(topics, [&](const MirrorTopic& topic) {
                              return names.contains(topic.name)
                                         ? !link.facts_of(topic).first_stop(*topic.record)
                                         : topic.record->phase >= Phase::stopping ||
                                               link.settings.implies_topic(topic.name);
                          });
    std::erase_if(topics, [&](const MirrorTopic& topic) {
        return !names.contains(topic.name) && !(are_last && topic.record->fetches());
    });
    return topics;
}

// Schemas that are cut over by name while other topics stay mirrors have left on purpose.
bool moves_schemas_first(const LinkContext& link, const std::vector<MirrorTopic>& topics) {
    const auto has = [&](std::string_view name) {
        return std::ranges::binary_search(topics, name, {}, &MirrorTopic::name);
    };
    return has(kafka::kSchemasTopic) && !link.settings.implies_topic(kafka::kSchemasTopic) &&
           std::ranges::any_of(link.topics(), [&](const MirrorTopic& topic) {
               return topic.record->phase < Phase::draining && !has(topic.name);
           });
}

Result<OrderPlan> plan_promotion(const LinkRunner& runner, const std::vector<MirrorTopic>& topics,
                                 bool is_whole) {
    const LinkContext& link = runner.context();
    if (const auto obstacles = promotion_obstacles(link, with_schemas(link, topics));
        !obstacles.empty()) {
        return refuse_order(obstacles.front());
    }
    if (const std::string refused = runner.refused_topics(is_whole); !refused.empty()) {
        return refuse_order("the promotion would wait for " + refused);
    }
    OrderPlan plan;
    for (const MirrorTopic& topic : topics) {
        if (topic.record->phase == Phase::rewinding && !is_whole) {
            return fail(Errc::busy, fmt::format("the logs of {} are being changed", topic.name));
        }
        plan.concerned.push_back(topic.name);
        plan.write(topic, is_whole ? std::nullopt : begin_promotion(*topic.record));
    }
    if (is_whole) {
        plan.change_link = [](LinkRecord& record) {
            record.phase = std::max(record.phase, LinkPhase::promoting);
        };
    }
    return plan;
}

Result<OrderPlan> plan_failover(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                                bool is_whole) {
    OrderPlan plan;
    for (const MirrorTopic& topic : topics) {
        if (topic.record->phase == Phase::rewinding && !is_whole) {
            return fail(Errc::busy, fmt::format("the logs of {} are being changed", topic.name));
        }
        plan.concerned.push_back(topic.name);
        plan.write(topic, is_whole ? std::nullopt
                                   : begin_cut_over(*topic.record, link.facts_of(topic), true));
    }
    if (is_whole && (!link.record.is_closed() || link.has_fetching_topics())) {
        plan.change_link = [](LinkRecord& record) { record.phase = LinkPhase::failed_over; };
    }
    return plan;
}

Result<OrderPlan> plan_detachment(const LinkContext& link, const std::string& pattern) {
    const auto names = TRY(names_matching(topic_names(link), pattern, link.name));
    OrderPlan plan = TRY(plan_failover(link, chosen_topics(link, names, false), false));
    plan.concerned = to_vector<std::string>(names);
    plan.change_link = [names](LinkRecord& record) {
        record.detached.insert(names.begin(), names.end());
    };
    return plan;
}

// The copy is deleted only if the link can be expected to create the topic again.
Result<bool> is_copied_anew(const LinkContext& link, const MirrorTopic& topic) {
    const auto stopped = link.facts_of(topic).first_stop(*topic.record);
    if (!stopped || stopped->second.cause == StopCause::own_records ||
        topic.record->has_own_records()) {
        return false;
    }
    if (link.record.is_closed() || !link.settings.takes_topic(topic.name) || !link.metadata ||
        link.controls.runtime.loop.now() - link.metadata_at > kMetadataAgeMax ||
        link.record.is_paused || link.metadata->topic(topic.name, {}) == nullptr ||
        stopped->second.cause == StopCause::other_cluster) {
        return refuse_order(fmt::format(
            "the link does not see {} at the source now, or may not copy it again, so its copy is "
            "not deleted",
            topic.name));
    }
    return true;
}

// More partitions may have stopped since the status was read, so the answer counts for each.
void count_losses(const MirrorTopic& topic, const TopicFacts& facts,
                  const mirror::MirrorRecord& next, OrderPlan& plan) {
    for (const PartitionFacts& one : facts.partitions) {
        if (!next.rewinds.contains(one.index)) {
            continue;
        }
        const auto [cause, first, end] = one.stop(*topic.record);
        const std::string offsets = fmt::format("{} offsets from offset {}", end - first, first);
        plan.losses.push_back(
            fmt::format("{}-{} {}", topic.name, one.index,
                        cause == StopCause::diverged ? "sets aside " + offsets
                        : cause == StopCause::range_lost
                            ? "skips " + offsets + ", and drops the older ones"
                            : fmt::format("sets aside what follows the leader epoch {}", first)));
    }
}

Result<OrderPlan> plan_resumption(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                                  bool is_whole, LinkRemedy remedy) {
    if (remedy < LinkRemedy::none || remedy > LinkRemedy::copy_anew ||
        (is_whole && remedy != LinkRemedy::none)) {
        return refuse_order("a remedy changes records, so name its topics with --topics");
    }
    const auto has_left = [](const auto& topic) { return topic.record->phase >= Phase::stopping; };
    if (link.record.is_closed() && std::ranges::all_of(topics, has_left)) {
        return refuse_order(
            fmt::format("the link {0} has ended, and cannot be resumed; to copy again, run "
                        "`millrace link attach {0} --topics '.*'`",
                        link.name));
    }
    OrderPlan plan;
    for (const MirrorTopic& topic : topics) {
        const NextRecord next = resume(*topic.record, link.facts_of(topic), remedy);
        if (remedy == LinkRemedy::copy_anew && TRY(is_copied_anew(link, topic))) {
            plan.deleted_topics.push_back(topic.name);
        } else if (!next) {
            continue;
        } else if (remedy != LinkRemedy::none) {
            count_losses(topic, link.facts_of(topic), *next, plan);
        }
        plan.concerned.push_back(topic.name);
        plan.write(topic, next);
    }
    if (remedy != LinkRemedy::none && plan.concerned.empty()) {
        return refuse_order(
            fmt::format("no partition of these topics is stopped for a cause to which "
                        "this remedy applies; see `millrace link status {}`",
                        link.name));
    }
    const bool keeps_schemas = std::ranges::any_of(topics, [](const MirrorTopic& topic) {
        return topic.name == kafka::kSchemasTopic && topic.record->phase == Phase::draining;
    });
    plan.change_link = [is_whole, keeps_schemas](LinkRecord& record) {
        record.is_paused = false;
        if (keeps_schemas) {
            record.detached.erase(std::string(kafka::kSchemasTopic));
        }
        if (is_whole && record.phase == LinkPhase::promoting) {
            record.phase = LinkPhase::open;
        }
    };
    return plan;
}

// The link is ended first, so that it creates no topic while it is being deleted.
Result<OrderPlan> plan_deletion(const LinkContext& link, const std::vector<MirrorTopic>& topics) {
    OrderPlan plan{.deletes_link = true};
    std::vector<std::string> mirrors;
    for (const MirrorTopic& topic : topics) {
        if (topic.record->phase != Phase::promoted) {
            mirrors.push_back(topic.name);
        }
        plan.concerned.push_back(topic.name);
        mirror::MirrorRecord kept = *topic.record;
        kept.link = mirror::kDeletedLink;
        std::erase_if(kept.stops, [](const auto& one) { return !one.second.lacks_tombstones(); });
        plan.writes.push_back(
            {topic.name, kept.revision, kept.stops.empty() ? NextRecord() : kept});
    }
    if (!mirrors.empty()) {
        return refuse_order(fmt::format(
            "the link {} still has mirror topics: {}. To keep them, promote the link or fail it over "
            "first; to be rid of them, pause the link and delete them",
            link.name, summary_of(mirrors)));
    }
    if (std::ranges::any_of(topics, [](const auto& topic) { return topic.record->owes_limits; })) {
        return refuse_order(fmt::format(
            "the link {} has yet to lower the positions of some groups or queues, which would skip "
            "new records without it. Start the brokers that are down, if need be with empty disks",
            link.name));
    }
    plan.change_link = [](LinkRecord& record) {
        record.phase = std::max(record.phase, LinkPhase::promoted);
    };
    return plan;
}

Result<OrderPlan> plan_order(const LinkRunner& runner, const kafka::AlterLinkRequest& request) {
    const LinkContext& link = runner.context();
    const auto action = static_cast<LinkAction>(request.action);
    const bool is_whole = request.topics.empty();
    if (!is_whole && (action == LinkAction::pause || action == LinkAction::remove)) {
        return refuse_order("only a whole link can be paused or deleted");
    }
    if (action == LinkAction::detach) {
        return plan_detachment(link, request.topics);
    }
    std::vector<MirrorTopic> topics = link.topics();
    if (!is_whole) {
        const auto all = to_set<std::string>(topics, &MirrorTopic::name);
        topics = chosen_topics(link, TRY(names_matching(all, request.topics, link.name)),
                               action != LinkAction::resume);
    }
    if (action == LinkAction::pause) {
        return OrderPlan{.change_link = [](LinkRecord& record) { record.is_paused = true; }};
    }
    if (action == LinkAction::resume) {
        return plan_resumption(link, topics, is_whole, static_cast<LinkRemedy>(request.remedy));
    }
    if (action == LinkAction::promote || action == LinkAction::failover) {
        OrderPlan plan =
            TRY(action == LinkAction::promote ? plan_promotion(runner, topics, is_whole)
                                              : plan_failover(link, topics, is_whole));
        if (moves_schemas_first(link, topics)) {
            plan.change_link = [](LinkRecord& record) {
                record.detached.emplace(kafka::kSchemasTopic);
            };
        }
        return plan;
    }
    return action == LinkAction::remove ? plan_deletion(link, topics)
                                        : refuse_order("this release does not know the action");
}

// The order has been checked.
events::Event event_of(const kafka::AlterLinkRequest& request, const events::Asker& by) {
    using Words = std::pair<std::string_view, const char*>;
    constexpr std::array<Words, 5> kFromPause{{{"link_paused", "paused"},
                                               {"link_resumed", "resumed"},
                                               {"link_promotion", "a promotion is ordered"},
                                               {"link_failover", "a failover is ordered"},
                                               {"link_deleted", "deleted"}}};
    constexpr std::array kRemedies{"", " with --set-aside-tail", " with --skip-lost",
                                   " with --accept-gaps", " with --copy-anew"};
    const auto [kind, what] = request.action == std::to_underlying(LinkAction::detach)
                                  ? Words("link_failover", "a detachment is ordered")
                                  : kFromPause.at(static_cast<std::size_t>(
                                        request.action - std::to_underlying(LinkAction::pause)));
    events::Event event{{kind, "link", LogLevel::info, events::Weight::audit},
                        events::of_cluster("link " + request.name),
                        what,
                        "",
                        "",
                        by};
    if (request.action == std::to_underlying(LinkAction::resume)) {
        event.what += kRemedies.at(static_cast<std::uint8_t>(request.remedy));
    }
    return event;
}

// Returns whether the record has changed.
Job<bool> change_link(const Controls& controls, const std::string& name, const OrderPlan& plan) {
    bool has_changed = false;
    const auto edit = [&](LinkRecords& links) -> Status {
        const auto found = links.find(name);
        if (found == links.end()) {
            return fail(Errc::not_found, fmt::format("there is no link {}", name));
        }
        const LinkRecord before = found->second;
        plan.change_link(found->second);
        has_changed = found->second != before;
        return {};
    };
    if (plan.change_link) {
        CO_TRY(co_await controls.change_links(edit));
    }
    co_return has_changed;
}

// An order that meets a changed record is repeated by the client.
Job<> change_topics(const Controls& controls, const OrderPlan& plan, events::Event event) {
    std::vector<Future<>> writes;
    writes.reserve(plan.writes.size());
    for (const MirrorWriter::Change& write : plan.writes) {
        writes.push_back(controls.writer.write(write));
    }
    Future<std::vector<api::TopicOutcome>> deleting([&](const auto& done) {
        plan.deleted_topics.empty()
            ? done({})
            : controls.services.cluster.delete_topics(plan.deleted_topics, 0, done,
                                                      controls.znodes.with_fence(event.by));
    });
    event.what = fmt::format("{} for the {}", event.what, event.subject.name);
    Status status;
    for (std::size_t i = 0; i < writes.size(); ++i) {
        const Status written = co_await writes[i];
        if (written && !plan.deletes_link) {
            event.subject = events::of_topic(plan.writes[i].topic);
            controls.services.events.emit(event);
        }
        status = status ? written : status;
    }
    const auto deleted = CO_TRY(co_await deleting);
    for (const api::TopicOutcome& outcome : deleted) {
        CO_TRY(check_code(std::to_underlying(outcome.error), outcome.message));
    }
    co_return status || status.error().code != Errc::conflict
        ? status
        : fail(Errc::busy, status.error().message);
}

}  // namespace

OrderJob carry_out(const LinkRunner& runner, const kafka::AlterLinkRequest& request,
                   const events::Asker& by) {
    const Controls& controls = runner.context().controls;
    const OrderPlan plan = CO_TRY(plan_order(runner, request));
    if (!plan.deleted_topics.empty() && !controls.services.config.values().delete_topics) {
        co_return refuse_order("a topic cannot be copied anew while delete.topic.enable is false");
    }
    const events::Event event = event_of(request, by);
    const Result<bool> changed = co_await change_link(controls, request.name, plan);
    if (!changed && server::was_lost(server::zk_code_of(Status(fail(changed.error()))))) {
        events::Event unconfirmed = event;
        unconfirmed.what += ", but the coordinators have not confirmed that";
        controls.services.events.emit(std::move(unconfirmed));
    }
    const bool has_changed = CO_TRY(changed);
    if (has_changed && !plan.deletes_link) {
        controls.services.events.emit(event);
    }
    CO_TRY(co_await change_topics(controls, plan, event));
    if (plan.deletes_link) {
        CO_TRY(co_await write_made(controls.znodes, request.name, MadeKind::acls, {}));
        CO_TRY(co_await write_made(controls.znodes, request.name, MadeKind::quotas, {}));
        CO_TRY(co_await controls.change_links([&](LinkRecords& links) {
            links.erase(request.name);
            return Status();
        }));
        controls.services.events.emit(event);
    }
    co_return kafka::AlterLinkResponse{.topics = plan.concerned,
                                       .note = summary_of(plan.losses, "; ", SIZE_MAX)};
}

}  // namespace millrace::broker::link
