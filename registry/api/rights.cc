#include "registry/api/rights.h"

#include <fmt/format.h>

#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

std::string_view operation_name(Operation operation) {
    switch (operation) {
        case Operation::write:
            return "Write";
        case Operation::remove:
            return "Delete";
        case Operation::alter_configs:
            return "AlterConfigs";
        case Operation::describe:
            break;
    }
    return "Describe";
}

}  // namespace

std::string Rights::topic_for(std::string_view subject) const {
    return name_in_context(subject).empty() ? std::string(x_schemas_topic) : topic_of(subject);
}

bool Rights::allows(Operation operation, std::string_view subject) {
    if (x_known == nullptr) {
        return true;
    }
    std::string topic = topic_for(subject);
    const auto found = x_known->find(topic);
    if (found == x_known->end()) {
        x_unknown.insert(std::move(topic));
        return false;
    }
    return (found->second & (1 << static_cast<int>(operation))) != 0;
}

Verdict Rights::require(Operation operation, std::string_view subject) {
    if (allows(operation, subject)) {
        return {};
    }
    return refuse(Code::forbidden, fmt::format("The user lacks the right {} on the topic {}",
                                               operation_name(operation), topic_for(subject)));
}

}  // namespace millrace::registry
