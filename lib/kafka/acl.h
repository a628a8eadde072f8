// The words of Kafka's access control lists. The numbers are those of the protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/kafka/principal.h"

namespace millrace::kafka {

enum class ResourceType : std::int8_t {
    unknown = 0,
    any = 1,  // in filters only
    topic = 2,
    group = 3,
    cluster = 4,
    transactional_id = 5,
    delegation_token = 6,
    user = 7,
};

enum class PatternType : std::int8_t {
    unknown = 0,
    any = 1,    // in filters only: patterns of either type that have the name
    match = 2,  // in filters only: all patterns that cover a resource of the name
    literal = 3,
    prefixed = 4,
};

enum class AclOperation : std::int8_t {
    unknown = 0,
    any = 1,  // in filters only
    all = 2,
    read = 3,
    write = 4,
    create = 5,
    remove = 6,  // DELETE
    alter = 7,
    describe = 8,
    cluster_action = 9,
    describe_configs = 10,
    alter_configs = 11,
    idempotent_write = 12,
    create_tokens = 13,
    describe_tokens = 14,
};

enum class AclPermission : std::int8_t {
    unknown = 0,
    any = 1,  // in filters only
    deny = 2,
    allow = 3,
};

// The only name of the resource type cluster.
inline constexpr std::string_view kClusterResource = "kafka-cluster";
// As a literal name it covers every resource of a type, as a host every address.
inline constexpr std::string_view kAclWildcard = "*";

// A set of operations as responses carry it: bit n stands for operation n.
using AclOperations = std::int32_t;
constexpr AclOperations bit_of(AclOperation operation) {
    return 1 << static_cast<int>(operation);
}
// The operations that mean something for a type of resource.
AclOperations operations_of(ResourceType type);

// The resources that an ACL is about.
struct ResourcePattern {
    ResourceType type = ResourceType::unknown;
    PatternType pattern_type = PatternType::literal;
    std::string name;

    auto operator<=>(const ResourcePattern&) const = default;
};

// Who may, or may not, do what from where.
struct AclEntry {
    std::string principal;  // "User:alice"; "User:*" is everybody
    std::string host;       // an address as Java prints it, or kAclWildcard
    AclOperation operation = AclOperation::unknown;
    AclPermission permission = AclPermission::unknown;

    auto operator<=>(const AclEntry&) const = default;
};

struct AclBinding {
    ResourcePattern pattern;
    AclEntry entry;

    auto operator<=>(const AclBinding&) const = default;
};

// Selects ACLs. The default selects all.
struct AclFilter {
    ResourceType type = ResourceType::any;
    PatternType pattern_type = PatternType::any;
    std::optional<std::string> name;
    std::optional<std::string> principal;
    std::optional<std::string> host;
    AclOperation operation = AclOperation::any;
    AclPermission permission = AclPermission::any;

    auto operator<=>(const AclFilter&) const = default;
    bool matches(const ResourcePattern& pattern) const;
    bool matches(const AclEntry& entry) const;
};

// The functions below exist for ResourceType, PatternType, AclOperation and AclPermission.

// The value of a number from the wire; unknown for a number that has none.
template <class Word>
Word acl_word(std::int8_t code);
// The value of a name in any case, with or without underscores; unknown for other texts.
template <class Word>
Word acl_word(std::string_view name);
// "TransactionalId", as znodes and the audit log spell it.
template <class Word>
std::string_view pascal_name(Word word);
// "TRANSACTIONAL_ID", as tools and change notifications spell it.
template <class Word>
std::string constant_name(Word word);

// Splits "User:alice" at the first colon. Nothing: there is no colon.
std::optional<Principal> parse_principal(std::string_view text);
// Principals between semicolons, as super.users has them. Nothing: one of them has no colon.
std::optional<std::vector<Principal>> parse_principals(std::string_view text);

}  // namespace millrace::kafka
