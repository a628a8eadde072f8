// The znodes of ACLs and the notices of their changes.
#include <catch2/catch.hpp>

#include "broker/acl/nodes.h"
#include "broker/acl/notices.h"

namespace millrace::broker::acl::nodes_test {
namespace {

using kafka::AclEntry;
using kafka::AclOperation;
using kafka::AclPermission;
using kafka::PatternType;
using kafka::ResourcePattern;
using kafka::ResourceType;
using Names = std::vector<std::string>;

const ResourcePattern kLiteral{ResourceType::transactional_id, PatternType::literal, "a:b"};
const ResourcePattern kPrefixed{ResourceType::topic, PatternType::prefixed, "t"};
const AclEntry kAlice{"User:alice", "*", AclOperation::describe_configs, AclPermission::allow};
const AclEntry kBob{"User:bob", "10.0.0.1", AclOperation::all, AclPermission::deny};

zk::NodeData stored(const Entries& entries) {
    return {.data = encode_entries(entries), .stat = {.version = 7}};
}

std::string notice(int number) {
    return fmt::format("acl_changes_{:010}", number);
}

}  // namespace

TEST_CASE("paths and data are those of Kafka") {
    REQUIRE(path_of(kLiteral) == "/kafka-acl/TransactionalId/a:b");
    REQUIRE(path_of(kPrefixed) == "/kafka-acl-extended/prefixed/Topic/t");
    REQUIRE(as_text(encode_notice(kLiteral)) == "TRANSACTIONAL_ID:a:b");
    REQUIRE(as_text(encode_notice(kPrefixed)) ==
            R"({"version":1,"resourceType":"TOPIC","name":"t","patternType":"PREFIXED"})");
    REQUIRE(
        as_text(encode_entries({kAlice})) ==
        R"({"version":1,"acls":[{"principal":"User:alice","permissionType":"Allow","operation":"DescribeConfigs","host":"*"}]})");
    // As brokers before 2.4 wrote it.
    REQUIRE(decode_notice(PatternType::literal, to_bytes("TransactionalId:a:b")).value() ==
            kLiteral);
}

TEST_CASE("data that is not JSON has no ACLs; JSON of another shape is refused") {
    for (const char* data : {"", "{"}) {
        REQUIRE(decode_entries(to_bytes(data)).value().empty());
    }
    for (const char* data : {"[]", R"({"version":2,"acls":[]})", R"({"version":1})",
                             R"({"version":1,"acls":[{"host":"*"}]})"}) {
        REQUIRE_FALSE(decode_entries(to_bytes(data)));
    }
}

TEST_CASE("text after the JSON of a znode does not void its ACLs") {
    kafka::AclEntry entry = kAlice;
    entry.principal = R"(User:a\"}{\)";
    const std::string data = to_text(encode_entries({entry})) + GENERATE("}", "\n'", "{}");
    REQUIRE(decode_entries(as_bytes(data)).value() == Entries{entry});
}

TEST_CASE("ACLs that are nested too deeply are refused, not taken for none") {
    const std::string deep = std::string(200'000, '[') + std::string(200'000, ']');
    REQUIRE_FALSE(decode_entries(to_bytes(R"({"version":1,"acls":[],"note":)" + deep + "}")));
}

TEST_CASE("a name that would lead to another znode is refused") {
    for (const char* name : {"", "a/b", "..", ".", "a\x01"}) {
        REQUIRE_FALSE(check_binding({{ResourceType::group, PatternType::literal, name}, kAlice}));
        REQUIRE(patterns_named_by({.type = ResourceType::group, .name = name}).empty());
    }
    REQUIRE(check_binding({kLiteral, kAlice}));
    REQUIRE_FALSE(check_binding({{ResourceType::cluster, PatternType::literal, "other"}, kAlice}));
    REQUIRE_FALSE(check_binding({{ResourceType::topic, PatternType::match, "t"}, kAlice}));
    REQUIRE_FALSE(
        check_binding({kLiteral, {"alice", "*", AclOperation::read, AclPermission::allow}}));
    REQUIRE_FALSE(
        check_binding({kLiteral, {"User:a", "*", AclOperation::any, AclPermission::allow}}));
}

TEST_CASE("an edit holds for the version that was read, and comes with its notice") {
    const Write created =
        plan_write({kPrefixed, {kAlice}}, std::nullopt).value();
    REQUIRE(std::get<zk::CreateOp>(created.ops.at(0)).path == path_of(kPrefixed));
    REQUIRE(std::get<zk::CreateOp>(created.ops.at(1)).path ==
            "/kafka-acl-extended-changes/acl_changes_");

    const Write changed =
        plan_write({kPrefixed, {}, {{.principal = "User:bob"}}}, stored({kAlice, kBob})).value();
    REQUIRE(changed.entries == Entries{kAlice});
    REQUIRE(changed.removed == Entries{kBob});
    REQUIRE(std::get<zk::SetDataOp>(changed.ops.at(0)).version == 7);

    const Write emptied =
        plan_write({kPrefixed, {}, {kafka::AclFilter{}}}, stored({kAlice})).value();
    REQUIRE(std::get<zk::DeleteOp>(emptied.ops.at(0)).version == 7);

    const Write same = plan_write({kPrefixed, {kAlice}}, stored({kAlice})).value();
    REQUIRE(same.ops.size() == 1);
    REQUIRE(std::get<zk::CheckOp>(same.ops[0]).version == 7);
}

TEST_CASE("more ACLs than a znode holds are refused") {
    AclEntry large = kAlice;
    large.principal.append(1 << 20, 'x');
    REQUIRE(plan_write({kPrefixed, {large}}, stored({kAlice})).error().code == Errc::too_large);
}

TEST_CASE("a notice is new once, and is deleted once when it is old") {
    Notices notices;
    const Instant start{1s};
    REQUIRE(notices.take({notice(2), "zzz", notice(1), notice(0)}, start) ==
            Names{notice(0), notice(1), notice(2)});
    REQUIRE(notices.take({notice(1), notice(2), notice(10)}, start + 60s) == Names{notice(10)});
    REQUIRE(notices.expire(start + Notices::kAgeMax - 1s, 5).empty());
    REQUIRE(notices.expire(start + Notices::kAgeMax, 1) == Names{notice(1)});
    REQUIRE(notices.expire(start + Notices::kAgeMax, 5) == Names{notice(2)});
    REQUIRE(notices.take({notice(2), notice(10)}, start + Notices::kAgeMax).empty());
}

}  // namespace millrace::broker::acl::nodes_test
