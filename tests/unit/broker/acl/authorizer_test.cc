// Decisions as kafka.security.authorizer.AclAuthorizer makes them.
#include <catch2/catch.hpp>
#include <random>

#include "broker/acl/audit_log.h"
#include "broker/acl/authorizer.h"

namespace millrace::broker::acl::authorizer_test {
namespace {

using enum kafka::AclOperation;
using kafka::AclEntry;
using kafka::AclOperation;
using kafka::PatternType;
using kafka::Principal;
using kafka::ResourcePattern;
using kafka::ResourceType;
using kafka::AclPermission::allow;
using kafka::AclPermission::deny;

const Principal kAlice{"User", "alice"};
const Principal kBob{"User", "bob"};

ResourcePattern literal(std::string name) {
    return {ResourceType::topic, PatternType::literal, std::move(name)};
}
ResourcePattern prefixed(std::string name) {
    return {ResourceType::topic, PatternType::prefixed, std::move(name)};
}

bool may(const Authorizer& authorizer, const Principal& who, AclOperation operation,
         std::string_view topic, std::string_view host = "10.0.0.1") {
    return (authorizer.allowed({who, host}, ResourceType::topic, topic) & bit_of(operation)) != 0;
}

// The rule itself, by a look at every ACL.
bool may_by_scan(const Authorizer& authorizer, bool allow_without_acl, Client client,
                 AclOperation operation, const std::string& topic) {
    const kafka::AclFilter covering{
        .type = ResourceType::topic, .pattern_type = PatternType::match, .name = topic};
    bool has_acl = false;
    bool is_allowed = false;
    for (const auto& [pattern, entries] : authorizer.acls()) {
        for (const AclEntry& entry : covering.matches(pattern) ? entries : Entries{}) {
            has_acl = true;
            if ((entry.principal != "User:*" && entry.principal != client.principal.to_string()) ||
                (entry.host != "*" && entry.host != client.host)) {
                continue;
            }
            const bool is_named = entry.operation == all || entry.operation == operation;
            if (entry.permission == deny && is_named) {
                return false;
            }
            is_allowed |= entry.permission == allow &&
                          (is_named || (operation == describe && entry.operation == read));
        }
    }
    return has_acl ? is_allowed : allow_without_acl;
}

}  // namespace

TEST_CASE("A range of hosts includes both its ends, and only its own family") {
    Authorizer authorizer({});
    authorizer.set(literal("t"), {{"User:alice", "10.0.0.7/23", read, allow},
                                  {"User:alice", "10.0.1.0/31", read, deny},
                                  {"User:alice", "::/0", read, allow},
                                  {"User:alice", "::ffff:11.0.0.0/8", read, allow}});
    for (const char* host : {"10.0.0.0", "10.0.1.2", "10.0.1.255", "fe80:0:0:0:0:0:0:1%2"}) {
        REQUIRE(may(authorizer, kAlice, read, "t", host));
        REQUIRE(authorizer.allows_any({kAlice, host}, read, ResourceType::topic));
    }
    for (const char* host : {"10.0.1.0", "10.0.1.1", "10.0.2.0", "11.0.0.1"}) {
        REQUIRE_FALSE(may(authorizer, kAlice, read, "t", host));
    }
}

TEST_CASE("without an ACL only super users may, unless everyone is allowed then") {
    Authorizer strict({.super_users = {kAlice}});
    strict.set(literal("*"), {{"User:alice", "*", all, deny}});
    REQUIRE(may(strict, kAlice, write, "t"));
    REQUIRE_FALSE(may(strict, {"Group", "alice"}, write, "t"));
    strict.set(literal("*"), {});
    REQUIRE(may(strict, kAlice, write, "t"));
    REQUIRE_FALSE(may(strict, kBob, describe, "t"));

    Authorizer lenient({.allow_without_acl = true});
    lenient.set(prefixed("a"), {{"User:alice", "*", read, allow}});
    REQUIRE(may(lenient, kBob, write, "b"));
    REQUIRE_FALSE(may(lenient, kBob, read, "ab"));
}

TEST_CASE("a permission includes that to describe, a denial includes nothing") {
    Authorizer authorizer({});
    for (const AclOperation operation : {read, write, remove, alter, create, alter_configs}) {
        authorizer.set(literal("t"), {{"User:alice", "*", operation, allow}});
        REQUIRE(may(authorizer, kAlice, describe, "t") ==
                (operation != create && operation != alter_configs));
        REQUIRE(may(authorizer, kAlice, describe_configs, "t") == (operation == alter_configs));
    }
    authorizer.set(literal("t"),
                   {{"User:alice", "*", all, allow}, {"User:alice", "*", read, deny}});
    REQUIRE(may(authorizer, kAlice, describe, "t"));
    REQUIRE_FALSE(may(authorizer, kAlice, read, "t"));
    REQUIRE(authorizer.allowed({kAlice, "h"}, ResourceType::group, "t") == 0);
}

TEST_CASE("the index decides as a scan of all ACLs does, whatever is set and removed") {
    const bool allow_without_acl = GENERATE(false, true);
    Authorizer authorizer({.allow_without_acl = allow_without_acl});
    std::mt19937 chance(1);
    const auto pick = [&]<class T>(std::initializer_list<T> from) {
        return from.begin()[chance() % from.size()];
    };
    for (int round = 0; round < 600; ++round) {
        Entries entries;
        for (int count = pick({0, 0, 0, 1, 2, 3}); count > 0; --count) {
            entries.insert({pick({"User:alice", "User:bob", "User:*", "Group:*"}),
                            pick({"*", "h1", "h2"}), pick({read, describe, create, all}),
                            pick({allow, allow, deny})});
        }
        authorizer.set({pick({ResourceType::topic, ResourceType::topic, ResourceType::group}),
                        pick({PatternType::literal, PatternType::prefixed}),
                        pick({"*", "a", "b", "ab", "abc"})},
                       entries);
        for (const std::string topic : {"a", "ab", "abcd", "b", "c"}) {
            for (const AclOperation operation : {read, describe, create}) {
                REQUIRE(
                    may(authorizer, kAlice, operation, topic, "h1") ==
                    may_by_scan(authorizer, allow_without_acl, {kAlice, "h1"}, operation, topic));
            }
        }
    }
}

TEST_CASE("a client may write to some topic unless denials cover all that is allowed (KIP-679)") {
    const auto any = [](const ResourcePattern& allowed, const ResourcePattern& denied,
                        bool lenient = false) {
        Authorizer authorizer({.allow_without_acl = lenient});
        authorizer.set(allowed, {{"User:alice", "*", write, allow}});
        authorizer.set(denied, {{"User:*", "h", all, deny}});
        REQUIRE_FALSE((!lenient && authorizer.allows_any({kBob, "h"}, write, ResourceType::topic)));
        return authorizer.allows_any({kAlice, "h"}, write, ResourceType::topic);
    };
    REQUIRE(any(literal("ab"), literal("a")));
    REQUIRE_FALSE(any(literal("ab"), prefixed("a")));
    REQUIRE_FALSE(any(prefixed("ab"), prefixed("a")));
    REQUIRE(any(prefixed("a"), prefixed("ab")));
    REQUIRE(any(prefixed("a"), literal("a")));
    REQUIRE(any(literal("*"), prefixed("a")));
    REQUIRE_FALSE(any(prefixed("a"), literal("*")));
    REQUIRE(any(literal("ab"), prefixed("a"), true));
    REQUIRE_FALSE(any(prefixed("a"), literal("*"), true));
}

TEST_CASE("the audit log has Kafka's words, one line for a decision, and a bounded rate") {
    const Decision denial{
        {kAlice, "10.0.0.1"}, describe_configs, ResourceType::transactional_id, "a\nb", "Produce"};
    REQUIRE(
        audit_line(denial) ==
        "Principal = User:alice is Denied Operation = DescribeConfigs from host = 10.0.0.1 on resource = "
        "TransactionalId:LITERAL:a?b for request = Produce with resourceRefCount = 1");
    const std::string long_name = std::string(255, 'g') + "用户";
    Decision of_long_name = denial;
    of_long_name.name = long_name;
    REQUIRE(audit_line(of_long_name).contains("g... for request"));
    AuditLog log;
    std::uint64_t written = 0;
    for (int i = 0; i < 1'000; ++i) {
        written += log.record(denial, Instant{1s}) ? 1 : 0;
    }
    REQUIRE(written == AuditLog::kLinesPerWindow);
    REQUIRE(log.record(denial, Instant{1s} + AuditLog::kWindow));
}

}  // namespace millrace::broker::acl::authorizer_test
