// What the caller may do with subjects, as far as the brokers have been asked.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "registry/api/reply.h"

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
    Rights(const TopicOperations& known, std::string_view schemas_topic)
        : x_known(&known), x_schemas_topic(schemas_topic) {}

    bool allows(Operation operation, std::string_view subject);
    Verdict require(Operation operation, std::string_view subject);
    const std::set<std::string>& unknown() const { return x_unknown; }

 private:
    std::string topic_for(std::string_view subject) const;

    const TopicOperations* x_known = nullptr;
    std::string_view x_schemas_topic;
    std::set<std::string> x_unknown;
};

}  // namespace millrace::registry
