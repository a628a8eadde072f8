#include <catch2/catch.hpp>

#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/admin/sequence.h"
#include "lib/kafka/admin/users.h"
#include "lib/kafka/backup.h"
#include "tests/support/fake_brokers.h"

namespace admin_calls_test {

using namespace millrace;
using namespace millrace::kafka;
using admin::refusal_of;

namespace {

const runtime::Endpoint kBroker{"one", 9092};
const TopicPartition kFirst{"t", PartitionId(0)};
const TopicPartition kSecond{"t", PartitionId(1)};
constexpr ErrorCode kDenied = ErrorCode::cluster_authorization_failed;

// One broker, which is the controller and every coordinator.
struct World {
    testing::ManualLoop loop;
    testing::FakeBrokers brokers{loop};
    ClusterClient client{loop, brokers, {kBroker}, {}};

    World() {
        answer<MetadataRequest>(
            {.brokers = {{1, kBroker.host, kBroker.port, {}}}, .controller_id = 1});
        answer<FindCoordinatorRequest>({.node_id = 1, .host = kBroker.host, .port = kBroker.port});
    }

    template <class Request>
    void answer(const ResponseOf<Request>& response) {
        brokers.on<Request>([response](const auto&, const auto&) { return response; });
    }

    template <class T>
    Result<T> run(admin::Call<T> call) {
        std::optional<Result<T>> result;
        std::move(call).send(client, [&result](Result<T> got) { result = std::move(got); });
        loop.advance(100s);
        REQUIRE(result.has_value());
        return *std::move(result);
    }
};

jobs::Job<std::size_t> count_groups(ClusterClient& client) {
    co_return CO_TRY(co_await admin::ask(client, admin::list_groups(BrokerId(1)))).size();
}

}  // namespace

TEST_CASE_METHOD(World, "Admin: a refusal has its code and the words of the broker") {
    answer<DescribeAclsRequest>({.error_code = to_wire(kDenied), .error_message = "Not you."});
    const auto acls = run(admin::describe_acls());
    REQUIRE(refusal_of(acls) == kDenied);
    REQUIRE(acls.error().message == "Not you.");
    answer<DescribeAclsRequest>({.error_code = to_wire(kDenied), .error_message = ""});
    REQUIRE(run(admin::describe_acls()).error().message == message_of(kDenied));
}

TEST_CASE_METHOD(World, "Admin: a partition that is refused has no offset") {
    answer<OffsetFetchRequest>(
        {.topics = {
             {"t",
              {{.committed_offset = 7}, {.partition_index = 1, .error_code = to_wire(kDenied)}}}}});
    const auto offsets = run(admin::fetch_offsets("g"));
    REQUIRE(admin::result_for(kFirst, offsets).value().offset == 7);
    REQUIRE(refusal_of(admin::result_for(kSecond, offsets)) == kDenied);
    REQUIRE(refusal_of(admin::check_all(offsets.value())) == kDenied);
}

TEST_CASE_METHOD(World, "Admin: what a response leaves out is no success") {
    answer<OffsetCommitRequest>({.topics = {{.name = "t", .partitions = {{1, 0}}}}});
    const auto stored = run(admin::commit_offsets("g", {{kFirst, {1}}, {kSecond, {2}}}));
    REQUIRE(admin::result_for(kSecond, stored).has_value());
    REQUIRE(refusal_of(admin::check_all(stored.value())) == ErrorCode::unknown_server_error);
    answer<CreateAclsRequest>({});
    REQUIRE(refusal_of(run(admin::create_acls(admin::Acls(1)))) == ErrorCode::unknown_server_error);
    answer<DescribeLogDirsRequest>({});
    REQUIRE(refusal_of(run(admin::describe_log_dirs(BrokerId(1)))) == kDenied);
}

TEST_CASE_METHOD(World, "Admin: an ACL that was not deleted fails the deletion") {
    answer<DeleteAclsRequest>(
        {.filter_results = {{.matching_acls = {{.error_code = to_wire(kDenied)}}}}});
    REQUIRE(refusal_of(run(admin::delete_acls({AclFilter()}))) == kDenied);
}

TEST_CASE_METHOD(World,
                 "Admin: a refused item is repeated only for a new controller, or on demand") {
    const auto sendings = [this](ErrorCode code, admin::Repeat repeat) {
        const std::size_t before = brokers.count(ApiKey::delete_topics);
        answer<DeleteTopicsRequest>({.responses = {{.name = "t", .error_code = to_wire(code)}}});
        REQUIRE_FALSE(admin::only(run(admin::delete_topics({"t"}, 1).repeating(repeat).retries(2)))
                          .has_value());
        return brokers.count(ApiKey::delete_topics) - before;
    };
    REQUIRE(sendings(ErrorCode::not_controller, admin::Repeat::request) == 3);
    REQUIRE(sendings(ErrorCode::not_controller, admin::Repeat::never) == 1);
    REQUIRE(sendings(ErrorCode::request_timed_out, admin::Repeat::request) == 1);
    REQUIRE(sendings(ErrorCode::request_timed_out, admin::Repeat::items) == 3);
    REQUIRE(sendings(kDenied, admin::Repeat::items) == 1);
}

TEST_CASE_METHOD(World, "Admin: a cluster is asked until the timeout, and a connection once") {
    constexpr ErrorCode kLoading = ErrorCode::coordinator_load_in_progress;
    answer<ListGroupsRequest>({.error_code = to_wire(kLoading)});
    auto groups = run(admin::list_groups(BrokerId(1)));
    REQUIRE_FALSE(groups.has_value());
    REQUIRE(groups.error().code == Errc::timed_out);
    REQUIRE(refusal_of(groups) == ErrorCode::none);
    Client connection(loop, brokers, kBroker, {});
    admin::list_groups(BrokerId(1)).send(connection, [&groups](auto got) {
        groups = std::move(got);
    });
    loop.advance(1s);
    REQUIRE(refusal_of(groups) == kLoading);
}

TEST_CASE_METHOD(World, "Admin: a controller without backups is not asked about them") {
    const auto backup = run(admin::describe_backup());
    REQUIRE_FALSE(backup.has_value());
    REQUIRE(backup.error().code == Errc::unsupported);
    REQUIRE(brokers.seen().back().header.key == ApiKey::api_versions);
}

TEST_CASE_METHOD(World, "Admin: an impatient caller hears once") {
    brokers.refuse(kBroker);
    answer<ListGroupsRequest>({});
    std::vector<bool> heard;
    const auto take = [&heard](const auto& got) { heard.push_back(got.has_value()); };
    admin::list_groups(BrokerId(1)).send_within(2s, loop, client, take);
    admin::list_groups(BrokerId(1)).send_within(20s, loop, client, take);
    loop.advance(3s);
    REQUIRE(heard == std::vector{false});
    brokers.accept(kBroker);
    loop.advance(100s);
    REQUIRE(brokers.count(ApiKey::list_groups) == 2);
    REQUIRE(heard == std::vector{false, true});
}

TEST_CASE_METHOD(World, "Admin: a job waits for a call") {
    answer<ListGroupsRequest>({.groups = {{.group_id = "g"}}});
    std::size_t count = 0;
    jobs::Jobs running;
    running.start(count_groups(client), [&count](const auto& got) { count = got.value_or(0); });
    loop.advance(1s);
    REQUIRE(count == 1);
}

TEST_CASE_METHOD(World, "Admin: a sequence ends at the first refusal that is not accepted") {
    answer<CreateAclsRequest>({.results = {{.error_code = to_wire(kDenied)}}});
    Status end;
    const auto calls =
        std::make_shared<admin::Sequence>(client, [&end](const Status& got) { end = got; });
    for (const bool accepts : {true, false, true}) {
        calls->add(admin::create_acls(admin::Acls(1)),
                   [accepts](const Status& got) { return accepts ? Status() : got; });
    }
    calls->next();
    loop.advance(1s);
    REQUIRE(refusal_of(end) == kDenied);
    REQUIRE(brokers.count(ApiKey::create_acls) == 2);
}

TEST_CASE("Admin: a call needs the version that can express it") {
    const auto least = [](const auto& call) { return call.envelope.versions.least; };
    REQUIRE(least(admin::list_offset(kFirst, {})) == 1);
    REQUIRE(least(admin::list_offset(kFirst, {.is_committed = true})) == 2);
    REQUIRE(least(admin::list_offset(kFirst, {.timestamp = -3})) == 7);
    REQUIRE(admin::list_offset(kFirst, {.timestamp = -6}).envelope.versions.greatest == 11);
    REQUIRE(least(admin::list_groups(BrokerId(1))) == 0);
    REQUIRE(least(admin::list_groups(BrokerId(1), {"Stable"})) == 4);
    REQUIRE(least(admin::list_groups(BrokerId(1), {}, {"Share"})) == 5);
    REQUIRE(least(admin::reassign({}, 1, false)) == 1);
}

}  // namespace admin_calls_test
