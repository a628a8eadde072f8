#include "console/timeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/events.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

constexpr std::int32_t kEventsPerBroker = 1000;
constexpr Duration kEventsPatience = 3s;
constexpr Duration kSparedTime = 30s;
constexpr const char* kSilent = "does not answer";
constexpr const char* kTooOld = "has not served the request, and may run a release without events";

}  // namespace

nlohmann::json event_json(const PlacedEvent& placed) {
    const auto& event = placed.event;
    const auto* first = event.subjects.empty() ? nullptr : &event.subjects.front();
    return object({{"time", event.time_ms},
                   {"broker", placed.broker},
                   {"kind", event.kind},
                   {"level", event.level},
                   {"loss", event.is_loss},
                   {"text", event.text},
                   {"why", event.why},
                   {"topic", first != nullptr ? first->topic : ""},
                   {"group", first != nullptr && first->scope == "group" ? first->name : ""}});
}

std::string BrokerEvents::warning(std::int32_t broker) const {
    return fmt::format("The events of broker {} are missing, because it {}.", broker, gap);
}

void show_events(Call& call, const ClusterEvents& brokers) {
    std::vector<PlacedEvent> all;
    std::int64_t since = kUnknown;
    for (const auto& [id, broker] : brokers) {
        if (!broker.gap.empty()) {
            call.warn(broker.warning(id));
            continue;
        }
        const auto& events = broker.response.events;
        // Losses are kept longer than other events.
        const auto oldest = std::ranges::find_if(events, [](auto& one) { return !one.is_loss; });
        const bool is_cut =
            (broker.response.has_more || broker.response.has_gap) && oldest != events.end();
        since = std::max(since, is_cut ? oldest->time_ms : broker.response.started_ms);
        for (const auto& event : events) {
            all.push_back({id, event});
        }
    }
    std::ranges::sort(all, std::greater(), &PlacedEvent::order);
    std::vector<Row> rows;
    for (const PlacedEvent& one : all) {
        if (call.text("only") != "problems" || one.is_problem()) {
            rows.push_back({one.event.text, &one});
        }
    }
    const auto render = [](const Row& row) { return event_json(row.as<PlacedEvent>()); };
    call.answer({{"events", call.page(std::move(rows), render)}, {"since", since}});
}

void Timeline::read(const CallPtr& call, const ClusterState& state) {
    const kafka::DescribeEventsRequest request{.topic = call->text("topic"),
                                               .group = call->text("group"),
                                               .kind = call->text("kind"),
                                               .max_events = kEventsPerBroker};
    collect(request, state, {}, [call](const ClusterEvents& found) { show_events(*call, found); });
}

void Timeline::collect(const kafka::DescribeEventsRequest& request, const ClusterState& state,
                       const ClusterEvents& earlier,
                       const std::function<void(const ClusterEvents&)>& then) {
    const auto found = std::make_shared<ClusterEvents>();
    runtime::CountDown asked;
    for (const auto& [id, broker] : state.brokers) {
        (*found)[id].gap = broker.is_live ? kSilent : "is down";
        kafka::DescribeEventsRequest next = request;
        if (const auto last = earlier.find(id); last != earlier.end()) {
            next.started_ms = last->second.response.started_ms;
            next.position = last->second.response.position;
        }
        if (broker.is_live) {
            greet(id, next, [found, id, done = asked.add()](BrokerEvents events) {
                (*found)[id] = std::move(events);
                done();
            });
        }
    }
    const auto show = [then, found] { then(*found); };
    const auto timer = x_loop.run_after(kEventsPatience, x_life.guard(show));
    std::move(asked).wait([this, timer, show] {
        x_loop.cancel(timer);
        show();
    });
}

void Timeline::greet(std::int32_t broker, const kafka::DescribeEventsRequest& request,
                     const Then& then) {
    const auto is_ours = [](const auto& feature) { return feature.name.starts_with("millrace."); };
    const auto greeted = [=, this](const Result<kafka::ApiVersionsResponse>& versions) {
        if (!versions) {
            // It may have come back at another address.
            x_cluster.refresh(std::vector<std::string>(), [](const Status&) {});
            then({kSilent});
        } else if (std::ranges::none_of(versions->supported_features, is_ours)) {
            then({"runs Apache Kafka or a release without events"});
        } else if (x_loop.now() < x_spared_until[broker]) {
            then({kTooOld});
        } else {
            ask(broker, request, then);
        }
    };
    kafka::admin::api_versions(kafka::BrokerId(broker)).retries(1).send(x_cluster, greeted);
}

void Timeline::ask(std::int32_t broker, const kafka::DescribeEventsRequest& request,
                   const Then& then) {
    const auto answered = [this, broker, then](Result<kafka::DescribeEventsResponse> response) {
        if (response) {
            then({"", std::move(*response)});
        } else {
            x_spared_until[broker] = x_loop.now() + kSparedTime;
            then({kTooOld});
        }
    };
    kafka::admin::describe_events(kafka::BrokerId(broker), request).send(x_cluster, answered);
}

}  // namespace millrace::console
