#include "operator/api/metadata.h"

#include <algorithm>
#include <chrono>

#include "lib/base/iso8601.h"

namespace millrace::kube_operator::api {

std::optional<WallTime> parse_time(std::string_view text) {
    const std::optional<WallTime> time = parse_iso8601(text);
    if (!time || !text.ends_with('Z')) {
        return std::nullopt;
    }
    const auto seconds =
        std::chrono::floor<std::chrono::seconds>(std::chrono::milliseconds(time->millis));
    return WallTime{std::chrono::milliseconds(seconds).count()};
}

void describe_outcome(FieldVisitor& visitor, std::int64_t& generation,
                      std::vector<Condition>& conditions) {
    visitor.integer("observedGeneration", generation,
                    {.doc = "The metadata.generation that the operator last reconciled."});
    visitor.objects(
        "conditions", conditions,
        {.doc = "The latest observations of the resource's state.",
         .items_max = 24,
         .map_keys = {"type"}},
        [](FieldVisitor& v, Condition& c) {
            v.text("type", c.type,
                   {.doc = "The type of the condition, such as Ready.", .length_max = 64});
            v.text("status", c.status,
                   {.doc = "The status of the condition: True, False or Unknown.",
                    .allowed = {"True", "False", "Unknown"}});
            v.text("reason", c.reason,
                   {.doc = "A machine-readable reason for the status, in CamelCase.",
                    .length_max = 256});
            v.text("message", c.message,
                   {.doc = "A human-readable explanation of the status.", .length_max = 4096});
            v.text("lastTransitionTime", c.last_transition_time,
                   {.doc = "The time at which the status of the condition last changed.",
                    .date_time = true});
            v.integer("observedGeneration", c.observed_generation,
                      {.doc = "The metadata.generation on which the condition is based."});
        });
}

void set_condition(std::vector<Condition>& conditions, Condition condition) {
    const auto same = std::ranges::find(conditions, condition.type, &Condition::type);
    if (same == conditions.end()) {
        conditions.push_back(std::move(condition));
        return;
    }
    if (same->status == condition.status) {
        condition.last_transition_time = same->last_transition_time;
    }
    *same = std::move(condition);
}

const Condition* find_condition(const std::vector<Condition>& conditions, std::string_view type) {
    const auto found = std::ranges::find(conditions, type, &Condition::type);
    return found == conditions.end() ? nullptr : &*found;
}

}  // namespace millrace::kube_operator::api
