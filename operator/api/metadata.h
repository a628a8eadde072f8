// What every object of the API carries beside spec and status.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"
#include "lib/base/time.h"
#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

// "2026-01-31T12:34:56Z", with or without a fraction. Other forms give nothing.
std::optional<WallTime> parse_time(std::string_view text);

struct Metadata {
    std::string name;
    std::string namespace_name;
    std::string uid;
    std::string resource_version;
    std::int64_t generation = 0;
    std::string deletion_timestamp;  // set: the object is going away
    std::map<std::string, std::string> labels;
    std::map<std::string, std::string> annotations;
    std::vector<std::string> finalizers;

    bool deleting() const { return !deletion_timestamp.empty(); }
};

// A condition of the standard form (metav1.Condition).
struct Condition {
    std::string type;
    std::string status;  // True, False, Unknown
    std::string reason;
    std::string message;
    std::string last_transition_time;
    std::int64_t observed_generation = 0;

    bool operator==(const Condition&) const = default;
};

void describe_outcome(FieldVisitor& visitor, std::int64_t& generation,
                      std::vector<Condition>& conditions);

// Sets or replaces the condition of its type. last_transition_time is kept unless the status changes.
void set_condition(std::vector<Condition>& conditions, Condition condition);
const Condition* find_condition(const std::vector<Condition>& conditions, std::string_view type);

}  // namespace millrace::kube_operator::api
