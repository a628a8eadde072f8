#include "lib/kafka/acl.h"

#include <array>
#include <cctype>

#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::kafka {
namespace {

// The names of each kind of word, by number.
template <class Word>
constexpr std::array<const char*, 0> kAclNames{};
template <>
constexpr std::array kAclNames<ResourceType>{
    "Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"};
template <>
constexpr std::array kAclNames<PatternType>{"Unknown", "Any", "Match", "Literal", "Prefixed"};
template <>
constexpr std::array kAclNames<AclOperation>{"Unknown",
                                             "Any",
                                             "All",
                                             "Read",
                                             "Write",
                                             "Create",
                                             "Delete",
                                             "Alter",
                                             "Describe",
                                             "ClusterAction",
                                             "DescribeConfigs",
                                             "AlterConfigs",
                                             "IdempotentWrite",
                                             "CreateTokens",
                                             "DescribeTokens"};
template <>
constexpr std::array kAclNames<AclPermission>{"Unknown", "Any", "Deny", "Allow"};

template <class... Operations>
constexpr AclOperations bits_of(Operations... operations) {
    return (bit_of(operations) | ...);
}

}  // namespace

AclOperations operations_of(ResourceType type) {
    using enum AclOperation;
    switch (type) {
        case ResourceType::topic:
            return bits_of(read, write, create, remove, alter, describe, describe_configs,
                           alter_configs);
        case ResourceType::group:
            return bits_of(read, remove, describe, describe_configs, alter_configs);
        case ResourceType::cluster:
            return bits_of(create, alter, describe, cluster_action, describe_configs, alter_configs,
                           idempotent_write);
        case ResourceType::transactional_id:
            return bits_of(write, describe);
        case ResourceType::delegation_token:
            return bits_of(describe);
        case ResourceType::user:
            return bits_of(create_tokens, describe_tokens);
        case ResourceType::unknown:
        case ResourceType::any:
            break;
    }
    return 0;
}

bool AclFilter::matches(const ResourcePattern& pattern) const {
    if (type != ResourceType::any && type != pattern.type) {
        return false;
    }
    if (pattern_type != PatternType::match) {
        return (pattern_type == PatternType::any || pattern_type == pattern.pattern_type) &&
               (!name || *name == pattern.name);
    }
    if (!name) {
        return true;
    }
    return pattern.pattern_type == PatternType::prefixed
               ? name->starts_with(pattern.name)
               : *name == pattern.name || pattern.name == kAclWildcard;
}

bool AclFilter::matches(const AclEntry& entry) const {
    return (!principal || *principal == entry.principal) && (!host || *host == entry.host) &&
           (operation == AclOperation::any || operation == entry.operation) &&
           (permission == AclPermission::any || permission == entry.permission);
}

template <class Word>
Word acl_word(std::int8_t code) {
    return code > 0 && code < std::ssize(kAclNames<Word>) ? static_cast<Word>(code) : Word::unknown;
}

template <class Word>
Word acl_word(std::string_view name) {
    std::string joined(name);
    std::erase(joined, '_');
    for (std::size_t code = 0; code < kAclNames<Word>.size(); ++code) {
        if (java::equals_ignoring_case(joined, kAclNames<Word>[code])) {
            return static_cast<Word>(code);
        }
    }
    return Word::unknown;
}

template <class Word>
std::string_view pascal_name(Word word) {
    return kAclNames<Word>.at(static_cast<std::size_t>(word));
}

template <class Word>
std::string constant_name(Word word) {
    std::string name;
    for (const char letter : pascal_name(word)) {
        if (std::isupper(letter) != 0 && !name.empty()) {
            name += '_';
        }
        name += static_cast<char>(std::toupper(letter));
    }
    return name;
}

#define MILLRACE_ACL_WORD(Word)                        \
    template Word acl_word<Word>(std::int8_t);         \
    template Word acl_word<Word>(std::string_view);    \
    template std::string_view pascal_name<Word>(Word); \
    template std::string constant_name<Word>(Word)
MILLRACE_ACL_WORD(ResourceType);
MILLRACE_ACL_WORD(PatternType);
MILLRACE_ACL_WORD(AclOperation);
MILLRACE_ACL_WORD(AclPermission);

std::optional<Principal> parse_principal(std::string_view text) {
    const std::size_t colon = text.find(':');
    if (colon == std::string_view::npos) {
        return std::nullopt;
    }
    return Principal{std::string(text.substr(0, colon)), std::string(text.substr(colon + 1))};
}

std::optional<std::vector<Principal>> parse_principals(std::string_view text) {
    std::vector<Principal> principals;
    for (const std::string_view entry : split_text(text, ';')) {
        if (const std::string_view part = java::trim(entry); !part.empty()) {
            auto principal = parse_principal(part);
            if (!principal) {
                return std::nullopt;
            }
            principals.push_back(std::move(*principal));
        }
    }
    return principals;
}

}  // namespace millrace::kafka
