#include "registry/api/rights.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/text.h"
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

// Whether the schema defines a record with this full name, as far as that shows without parsing it.
bool defines_record(const Content& content, std::string_view name) {
    const std::string simple(name.substr(name.rfind('.') + 1));
    if (content.type == kProtobufType) {
        const auto descriptor = from_base64(content.text);
        return descriptor ? simple != lower_case(simple) &&
                                descriptor->contains(static_cast<char>(simple.size()) + simple)
                          : content.text.contains("message " + simple + " ") ||
                                content.text.contains("message " + simple + "{");
    }
    const OrderedJson root = read_object(content.text).value_or(OrderedJson());
    const std::string* const own = text_in(root, content.type == kAvroType ? "name" : "title");
    const std::string* const space = text_in(root, "namespace");
    return own != nullptr && (name == *own || (space != nullptr && name == *space + "." + *own));
}

}  // namespace

std::string Rights::topic_for(std::string_view subject) const {
    return name_in_context(subject).empty() ? std::string(x_schemas_topic) : topic_of(subject);
}

bool Rights::allows(Operation operation, std::string_view subject) {
    if (x_known == nullptr || allows_on(operation, topic_for(subject))) {
        return true;
    }
    // TOPIC-record.Name belongs to TOPIC only if it has that record, because orders-eu may as well
    // be the name of another team's topic or subject.
    const std::string_view name = name_in_context(subject);
    const std::size_t hyphen = name.rfind('-');
    if (hyphen == std::string_view::npos || name.ends_with("-key") || name.ends_with("-value")) {
        return false;
    }
    const Versions* const versions = x_state->versions(subject);
    return allows_on(operation, topic_of(std::string(name.substr(0, hyphen)) + "-value")) &&
           defines_record(versions != nullptr ? *versions->front().content : x_call->content,
                          name.substr(hyphen + 1));
}

bool Rights::is_opened(VersionName first) {
    const Version* const version = x_state->version(first.subject, first.number);
    std::vector<VersionName> reached{first};
    if (version != nullptr && defines_record(*version->content, name_in_context(first.subject))) {
        reached = x_state->by_id(context_of(first.subject), version->id)->uses;
    }
    for (std::set<VersionName> seen; !reached.empty();) {
        const VersionName next = reached.back();
        reached.pop_back();
        if (seen.insert(next).second) {
            if (next.subject != first.subject && allows(Operation::describe, next.subject)) {
                return true;
            }
            const auto more = x_state->referrers(std::string(next.subject), next.number);
            reached.insert(reached.end(), more.begin(), more.end());
        }
    }
    return false;
}

bool Rights::may_read(std::string_view subject, std::int32_t number) {
    return allows(Operation::describe, subject) ||
           (x_unknown.empty() && is_opened({subject, number}));
}

bool Rights::is_referred_to(std::string_view subject) {
    const Versions* const versions = x_state != nullptr ? x_state->versions(subject) : nullptr;
    const auto is_open = [&](const Version& one) { return is_opened({subject, one.number}); };
    return versions != nullptr && x_unknown.empty() && std::ranges::any_of(*versions, is_open);
}

bool Rights::allows_on(Operation operation, std::string topic) {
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
