#include <catch2/catch.hpp>

#include "broker/link/copy/grant_copy.h"
#include "broker/link/model/acl_choice.h"
#include "broker/link/model/mirror_settings.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "tests/support/manual_loop.h"

namespace millrace::broker::link::rights_test {
namespace {

using Acls = std::vector<kafka::AclBinding>;
using Changes = api::ConfigChanges;
using Operation = kafka::AclOperation;
using kafka::AclPermission::allow;
using kafka::AclPermission::deny;

kafka::AclBinding on_group(const char* name, const char* who, kafka::AclPermission permission,
                           const char* host = "*") {
    return {{.type = kafka::ResourceType::group, .name = name},
            {who, host, Operation::read, permission}};
}

kafka::AclBinding on_cluster(const char* who, Operation operation,
                             kafka::AclPermission permission) {
    return {{.type = kafka::ResourceType::cluster, .name = "kafka-cluster"},
            {who, "*", operation, permission}};
}

settings::ConfigMap topic_with(const char* policy, const char* retention) {
    return {{"cleanup.policy", policy}, {"retention.ms", retention}, {"retention.bytes", "-1"}};
}

Changes source_with(const char* policy, const char* retention) {
    const settings::ConfigMap values = topic_with(policy, retention);
    return {values.begin(), values.end()};
}

TEST_CASE("Grants that both clusters have had follow the source, and others are shown") {
    const GrantPlan plan =
        plan_grants({{"new", "1"},
                     {"follows", "2"},
                     {"old", "2"},
                     {"changed", "2"},
                     {"equal", ""},
                     {"revoked", ""}},
                    {{"follows", "1"},
                     {"old", "1"},
                     {"changed", "3"},
                     {"equal", ""},
                     {"gone", ""},
                     {"local", ""}},
                    {"follows=1", "old", "changed=2", "gone", "revoked", "forgotten"});
    REQUIRE(plan.changes ==
            Changes{{"new", "1"}, {"follows", "2"}, {"old", "2"}, {"gone", std::nullopt}});
    REQUIRE(key_set(plan.differences) == Made{"changed", "local", "revoked"});
    REQUIRE(plan.shared == Made{"follows=1", "old=1", "equal", "gone", "revoked"});
}

TEST_CASE("A Deny that cannot be enforced here holds back the permissions that it limits") {
    const auto eve = on_group("*", "User:eve", allow);
    const auto bob = on_group("*", "User:bob", allow);
    const auto lost =
        GENERATE(on_group("a/b", "User:eve", deny), on_group("a", "User:eve", deny, "[::1]/64"));
    const AclChoice choice = choose_acls({eve, bob, lost}, {});
    REQUIRE(choice.wanted.at(0) == on_group("*", "User:eve", allow, "nowhere"));
    REQUIRE(choice.wanted.at(1) == bob);
    REQUIRE(choice.problems.size() == 2);
    const auto role = on_group("a", "Group:guests", deny);
    REQUIRE(choose_acls({bob, role}, {}).wanted ==
            Acls{on_group("*", "User:bob", allow, "nowhere"), role});
}

TEST_CASE("A range of hosts permits nothing if it does not at the source") {
    const Acls source{on_group("a", "User:eve", allow, "10.0.0.0/8")};
    REQUIRE(choose_acls(source, {}).wanted == source);
    const AclChoice choice = choose_acls(source, {.source_has_ranges = false});
    REQUIRE(choice.wanted == Acls{on_group("a", "User:eve", allow, "nowhere")});
    REQUIRE(choice.problems.size() == 1);
}

TEST_CASE("A Deny for a range of hosts that the source does not enforce is named") {
    const Acls source{on_group("a", "User:eve", deny, "10.0.0.0/8")};
    REQUIRE(choose_acls(source, {}).problems.empty());
    const AclChoice choice = choose_acls(source, {.source_has_ranges = false});
    REQUIRE(choice.wanted == source);
    REQUIRE(choice.problems.size() == 1);
}

TEST_CASE("No change of the cluster's ACLs locks out brokers that are no super users") {
    const auto listing = on_cluster("User:link", Operation::describe, allow);
    const auto own = on_cluster("User:b1", Operation::all, allow);
    const auto nobody = on_cluster("User:*", Operation::cluster_action, deny);
    REQUIRE(choose_acls({listing, nobody}, {}).problems.empty());
    REQUIRE(choose_acls({listing}, {.brokers = "User:b1"}).wanted.empty());
    const AclSurroundings here{.brokers = "User:b1", .of_cluster = {own.entry, listing.entry}};
    REQUIRE(choose_acls({listing, nobody}, here).wanted == Acls{listing});
    REQUIRE(here.locks_out(own, true));
    REQUIRE_FALSE(here.locks_out(listing, true));
    REQUIRE_FALSE(here.locks_out(on_cluster("User:eve", Operation::alter, deny), false));
}

TEST_CASE("No setting of the source makes a mirror that keeps records delete more") {
    const auto changes = [](const char* own, const char* policy, const char* retention) {
        return plan_settings(source_with(policy, retention), topic_with(own, "50"), {}, true)
            .changes;
    };
    REQUIRE(changes("delete", "delete", "1").empty());
    REQUIRE(changes("delete", "delete", "-1") == Changes{{"retention.ms", "-1"}});
    REQUIRE(changes("delete", "compact,delete", "50").empty());
    REQUIRE(changes("compact", "compact,delete", "50").empty());
    REQUIRE(changes("delete", "compact", "50") == Changes{{"retention.ms", "-1"}});
    REQUIRE(changes("compact", "delete", "50") ==
            Changes{{"cleanup.policy", "delete"}, {"retention.ms", "-1"}});
}

TEST_CASE("A mirror keeps its local settings, and takes only valid ones") {
    settings::ConfigMap own = topic_with("delete", "50");
    Changes source = source_with("delete", "1");
    source["segment.ms"] = "9";
    settings::TopicSettings defaults;
    SECTION("local") {
        own.emplace(settings::kLocalSettings, "retention.ms");
    }
    SECTION("invalid") {
        defaults.log.has_bucket = true;
        own.insert({{"remote.storage.enable", "true"}, {"local.retention.ms", "20"}});
    }
    const SettingsPlan plan = plan_settings(source, own, defaults, false);
    REQUIRE(plan.changes == Changes{{"segment.ms", "9"}});
    REQUIRE(plan.differences.size() == 1);
    REQUIRE(plan.differences.front().contains("--keep-log-start"));
}

TEST_CASE("The IAM login signs for the region in the name of the host") {
    millrace::testing::ManualLoop loop;
    const sasl::JaasEntry keys{.options = {{"awsAccessKeyId", "a"}, {"awsSecretAccessKey", "b"}}};
    const std::string host = GENERATE("b-1.my-old-one.c2.kafka.eu-west-1.amazonaws.com",
                                      "boot-a.c1.kafka-serverless.eu-west-1.api.aws");
    std::string token;
    object_store::make_iam_login(loop, keys, nullptr)
        .value()
        ->begin(host, [&](const auto& exchange) {
            token = to_text(exchange.value()->step({}).value().value());
        });
    REQUIRE(token.contains("/eu-west-1/kafka-cluster/aws4_request"));
}

TEST_CASE("Links store a large trust store once") {
    const LinkRecord record{
        .settings = {{"ssl.truststore.certificates", std::string(200'000, 'x')}},
        .upstream = {"id"}};
    const LinkRecords links{{"a", record}, {"b", record}, {"c", record}};
    REQUIRE(encode(links).size() < 201'000);
    REQUIRE(decode_links(encode(links)).value() == links);
}

}  // namespace
}  // namespace millrace::broker::link::rights_test
