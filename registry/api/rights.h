// What the caller may do with subjects, as far as the brokers have been asked.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "registry/api/call.h"
#include "registry/state/state.h"

namespace millrace::registry {

// The numbers of Kafka's ACL operations.
enum class Operation : std::uint8_t { write = 4, remove = 6, describe = 8, alter_configs = 11 };

// By topic. Bit n stands for operation n.
using TopicOperations = std::map<std::string, std::int32_t>;

// A topic that is not known allows nothing, and is noted. The caller then asks the brokers about
// those topics, and repeats the decision.
class Rights {
 public:
    // Allows everything.
    Rights() = default;
    // The ACLs of `schemas_topic` decide about the settings of the registry and of contexts.
    Rights(const TopicOperations& known, std::string_view schemas_topic, const State& state,
           const Call& call)
        : x_known(&known), x_schemas_topic(schemas_topic), x_state(&state), x_call(&call) {}

    bool allows(Operation operation, std::string_view subject);
    Verdict require(Operation operation, std::string_view subject);
    // Besides Describe on its subject, a version is opened by a readable one that refers to it. If
    // its subject is the name of its record, it is also opened by a readable one with the same id.
    bool may_read(std::string_view subject, std::int32_t number);
    Verdict require_version(std::string_view subject, std::int32_t number) {
        return may_read(subject, number) ? Verdict() : require(Operation::describe, subject);
    }
    // Whether any version of the subject is opened by another one.
    bool is_referred_to(std::string_view subject);
    const std::set<std::string>& unknown() const { return x_unknown; }

 private:
    std::string topic_for(std::string_view subject) const;
    bool allows_on(Operation operation, std::string topic);
    bool is_opened(VersionName first);

    const TopicOperations* x_known = nullptr;
    std::string_view x_schemas_topic;
    const State* x_state = nullptr;
    const Call* x_call = nullptr;
    std::set<std::string> x_unknown;
};

}  // namespace millrace::registry
