// The requests and the status of a ClusterLink.
#include "operator/reconcile/topics/plan_link.h"

#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::link_test {
namespace {

using kafka::LinkAction;

ObservedMirror mirror(const std::string& name, const std::string& state) {
    ObservedMirror topic;
    topic.name = name;
    topic.state = state;
    return topic;
}

// A link that is as its spec says, with the topics a and b.
LinkInput running(const std::string& wanted = "Mirroring", const std::string& state = "mirroring") {
    LinkInput input;
    input.link.metadata.name = "old";
    input.link.metadata.finalizers = {std::string(kLinkFinalizer)};
    input.link.spec = {.cluster = "demo", .topics = "[a-z]", .state = api::link_goal_of(wanted)};
    input.link.status.settings_version = input.settings_version = "v1";
    input.cluster.emplace();
    ObservedLink& link = input.observed.emplace();
    link.name = "old";
    link.state = state;
    link.topics = {mirror("a", state), mirror("b", state)};
    for (const auto& [name, value] : public_link_settings(input.link.spec)) {
        link.settings.push_back({.name = name, .value = value});
    }
    return input;
}

std::string reason(const LinkPlan& plan) {
    return api::find_condition(plan.status.conditions, "Ready")->reason;
}

}  // namespace

TEST_CASE("each wanted state of a link leads to one request from each observed state") {
    struct Row {
        std::string wanted;
        std::string observed;
        std::optional<LinkAction> action;
        std::string reason = "Altering";
    };
    for (const Row& row : std::vector<Row>{{"Mirroring", "mirroring", {}, "Mirroring"},
                                           {"Mirroring", "paused", LinkAction::resume},
                                           {"Mirroring", "promoting", LinkAction::resume},
                                           {"Mirroring", "failing-over", {}, "FailingOver"},
                                           {"Mirroring", "promoted", {}, "LinkEnded"},
                                           {"Paused", "mirroring", LinkAction::pause},
                                           {"Paused", "promoting", LinkAction::resume},
                                           {"Paused", "paused", {}, "LinkPaused"},
                                           {"Promoted", "mirroring", LinkAction::promote},
                                           {"Promoted", "paused", LinkAction::resume},
                                           {"Promoted", "promoting", {}, "Promoting"},
                                           {"Promoted", "promoted", {}, "Promoted"},
                                           {"Promoted", "failed-over", {}, "LinkEnded"},
                                           {"FailedOver", "paused", LinkAction::failover},
                                           {"FailedOver", "promoting", LinkAction::failover},
                                           {"FailedOver", "failing-over", {}, "FailingOver"},
                                           {"FailedOver", "promoted", {}, "Promoted"},
                                           {"FailedOver", "failed-over", {}, "FailedOver"}}) {
        INFO(row.wanted << " from " << row.observed);
        const LinkPlan plan = plan_link(running(row.wanted, row.observed));
        REQUIRE(plan.request.transform([](const auto& one) { return one.action; }) == row.action);
        REQUIRE(reason(plan) == row.reason);
    }
}

TEST_CASE("absurd offsets of a source give figures that the API server accepts") {
    LinkInput input = running();
    input.observed->lag_records = INT64_MAX;
    for (ObservedMirror& topic : input.observed->topics) {
        topic.state = "promoted";
        topic.late_records = INT64_MAX;
    }
    const api::LinkFigures figures = plan_link(input).status.figures;
    REQUIRE(figures.lag_records == std::int64_t{1} << 62);
    REQUIRE(figures.late_records == std::int64_t{1} << 62);
}

TEST_CASE("a link is created after its finalizer, and never for an immediate cut-over") {
    LinkInput input = running();
    input.observed.reset();
    LinkPlan plan = plan_link(input);
    REQUIRE(plan.request == LinkRequest{LinkAction::create});
    take_link_answer(input, fail(Errc::invalid_argument, "wrong password"), plan);
    REQUIRE((reason(plan) == "LinkRefused" && plan.status.settings_version.empty()));
    take_link_answer(input, {}, plan);
    REQUIRE(plan.status.settings_version == "v1");

    SECTION("no finalizer") {
        input.link.metadata.finalizers.clear();
        REQUIRE(plan_link(input).finalizer == true);
    }
    SECTION("a failover") {
        input.link.spec.state = api::LinkGoal::failed_over;
        REQUIRE(reason(plan_link(input)) == "LinkMissing");
    }
    SECTION("a promotion of some topics") {
        input.link.spec.cut_overs = {{"a", api::LinkGoal::promoted}};
        REQUIRE(reason(plan_link(input)) == "LinkMissing");
    }
    SECTION("a cluster without features") {
        input.cluster->spec.features = "None";
        REQUIRE(reason(plan_link(input)) == "NotAllowed");
    }
    REQUIRE_FALSE(plan_link(input).request);
}

TEST_CASE("new credentials and foreign changes are sent, and a failover needs no Secret") {
    LinkInput input = running();
    input.link.spec.groups = "billing";
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::update});
    input = running();
    input.settings_version = "v2";
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::update});
    input.settings_obstacle = {.type = "Ready", .status = "False", .reason = "NoCredentials"};
    REQUIRE((!plan_link(input).request && reason(plan_link(input)) == "NoCredentials"));
    input.link.spec.state = api::LinkGoal::failed_over;
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::failover});
}

TEST_CASE("the failover of a pattern does not reach a topic that appears later") {
    LinkInput input = running();
    input.link.spec.cut_overs = {{"b,c", api::LinkGoal::failed_over}};
    LinkPlan plan = plan_link(input);
    REQUIRE(plan.request == LinkRequest{LinkAction::failover, "b,c"});
    take_link_answer(input, {}, plan);
    input.link.status = plan.status;
    input.observed->topics = {mirror("b", "failed-over"), mirror("c", "mirroring")};
    REQUIRE_FALSE(plan_link(input).request);
    input.link.spec.cut_overs = {{GENERATE("typo", "("), api::LinkGoal::failed_over}};
    plan = plan_link(input);
    REQUIRE((!plan.request && reason(plan) == "LinkRefused"));
}

TEST_CASE("a promotion of some topics is called off when its entry is removed") {
    LinkInput input = running();
    input.link.spec.cut_overs = {{"b", api::LinkGoal::promoted}};
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::promote, "b"});
    input.observed->topics[1].state = "promoting";
    REQUIRE((!plan_link(input).request && reason(plan_link(input)) == "Promoting"));
    input.link.spec.cut_overs.clear();
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::resume});

    input.link.spec.cut_overs = {{"a.b", api::LinkGoal::promoted}};
    input.observed->topics = {mirror("a.b", "promoted"), mirror("a-b", "mirroring")};
    REQUIRE_FALSE(plan_link(input).request);
}

TEST_CASE("the schemas are promoted with the last topic, and attached before a promotion") {
    LinkInput input = running();
    input.link.spec.cut_overs = {{"b", api::LinkGoal::promoted}};
    input.observed->topics = {mirror("_schemas", "promoting"), mirror("b", "promoting")};
    REQUIRE_FALSE(plan_link(input).request);
    input.observed->topics.push_back(mirror("c", "mirroring"));
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::resume});

    input.observed->topics = {mirror("_schemas", "stopped"), mirror("b", "mirroring")};
    input.link.spec.attachments = {{"c", false}};
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::promote, "b"});
    input.link.spec.attachments = {{"_schemas", false}};
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::attach, "_schemas"});
}

TEST_CASE("deleting the resource changes no mirror topic") {
    LinkInput input = running();
    input.link.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    const LinkPlan plan = plan_link(input);
    REQUIRE((!plan.request && !plan.finalizer && reason(plan) == "DeletionBlocked"));
    SECTION("no broker answers") {
        input.observed.reset();
        input.unobserved = link_failure({Errc::timed_out, "no answer"});
        REQUIRE_FALSE(plan_link(input).finalizer.has_value());
    }
    SECTION("the topics are cut over") {
        input.observed->topics = {mirror("a", "promoted")};
        REQUIRE(plan_link(input).request == LinkRequest{LinkAction::remove});
    }
    SECTION("the link is retained") {
        input.link.spec.deletion_policy = "Retain";
        REQUIRE((plan_link(input).finalizer == false && !plan_link(input).request));
    }
    SECTION("the cluster is gone") {
        input.cluster.reset();
        REQUIRE(plan_link(input).finalizer == false);
    }
}

TEST_CASE("a lag that is unknown is absent, and the list of stopped partitions is bounded") {
    LinkInput input = running();
    REQUIRE_FALSE(plan_link(input).status.figures.lag_records);
    input.observed->lag_records = 0;
    input.observed->lag_ms = 1;
    for (int index = 0; index < 30; ++index) {
        input.observed->topics[1].partitions.push_back(
            {.index = index, .is_stopped = true, .problem = std::string(5000, 'x')});
    }
    const LinkPlan plan = plan_link(input);
    const api::LinkFigures& figures = plan.status.figures;
    REQUIRE((figures.lag_records == 0 && figures.lag_s == 1 && figures.stopped_count == 30));
    REQUIRE(std::ssize(figures.stopped) == api::kStoppedPartitionsMax);
    REQUIRE(std::ssize(figures.stopped[0].message) == api::kLinkMessageMax);
    REQUIRE(reason(plan) == "PartitionsStopped");

    input.link.status = plan.status;
    input.unobserved = link_failure({Errc::timed_out, "no answer"});
    REQUIRE_FALSE(plan_link(input).status.figures.lag_records);
}

TEST_CASE("a topic belongs to a link until its cut-over, also before the link exists") {
    const LinkInput input = running();
    std::vector<ObservedLink> links{*input.observed};
    const std::vector<api::ClusterLink> declared{input.link};
    REQUIRE(mirroring_of("a", links, {}).mirrored_by == "old");
    REQUIRE(mirroring_of("c", links, {}).expected_from == "old");
    REQUIRE(mirroring_of("c", {}, declared).expected_from == "old");
    REQUIRE(mirroring_of("other", links, declared).expected_from.empty());
    links = {*running("Promoted", "promoted").observed};
    REQUIRE(mirroring_of("a", links, declared).mirrored_by.empty());
    REQUIRE(mirroring_of("c", links, declared).expected_from.empty());
}

TEST_CASE("credentials wait until all brokers have the same password.encoder.secret") {
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(2), 0);
    input.cluster.status.rollout.phase = "Idle";
    const auto encoder = [&input](const std::string& generated) {
        return password_encoder(input.cluster, input.pools, input.pods, generated);
    };
    REQUIRE((encoder("").needs_secret && encoder("").obstacle));
    input.pods[0].encoder_version = "v";
    REQUIRE((!encoder("v").needs_secret && encoder("v").obstacle));
    input.pods[1].encoder_version = "v";
    REQUIRE_FALSE(encoder("v").obstacle);

    input.pools[0].spec.config[kEncoderKey] = "own";
    REQUIRE((!encoder("").needs_secret && !encoder("").obstacle && encoder("").identity == "own"));
    input.pools.push_back(cluster_fixture::pool_of(1));
    REQUIRE(encoder("").obstacle->reason == "NotAllowed");
}

TEST_CASE("the generated secret restarts brokers, unless they have one of their own") {
    ClusterInput input = cluster_fixture::fresh(1);
    const bool has_own = GENERATE(false, true);
    if (has_own) {
        input.cluster.spec.config[kEncoderKey] = "own";
    }
    const resources::Node before = wanted_brokers(input, "zoo:2181")[0].nodes[0];
    input.encoder_version = "v";
    const resources::Node after = wanted_brokers(input, "zoo:2181")[0].nodes[0];
    REQUIRE((before.settings_hash() == after.settings_hash()) == has_own);
    REQUIRE(resources::pod(after).contains("demo-password-encoder") != has_own);
}

TEST_CASE("a link is expected to bring the schemas, but no excluded or detached topic") {
    const LinkInput input = running();
    std::vector<ObservedLink> links{*input.observed};
    std::vector<api::ClusterLink> declared{input.link};
    REQUIRE(mirroring_of("_schemas", {}, declared).expected_from == "old");
    REQUIRE(mirroring_of("_schemas", links, declared).expected_from.empty());  // older brokers
    links[0].copies_schemas = true;
    REQUIRE(mirroring_of("_schemas", links, declared).expected_from == "old");
    links[0].detached_topics = {"c"};
    REQUIRE(mirroring_of("c", links, declared).expected_from.empty());
    declared[0].spec.copies_schemas = false;
    declared[0].spec.excluded_topics = "d";
    REQUIRE(mirroring_of("_schemas", {}, declared).expected_from.empty());
    REQUIRE(mirroring_of("d", {}, declared).expected_from.empty());
}

TEST_CASE("a spec without the newer fields gives the settings that older brokers know") {
    const LinkSettings settings = public_link_settings(running().link.spec);
    for (const char* name : {"schemas", "topics.exclude", "skip.lost"}) {
        REQUIRE_FALSE(settings.contains(name));
    }
}

TEST_CASE("a refused pattern does not hold back new credentials") {
    LinkInput input = running();
    input.link.spec.topics = "wider";
    input.settings_version = "v2";
    for (const bool keeps : {false, true, false, false}) {
        LinkPlan plan = plan_link(input);
        REQUIRE(plan.request ==
                LinkRequest{.action = LinkAction::update, .keeps_selection = keeps});
        take_link_answer(input, keeps ? Status() : fail(Errc::invalid_argument, "exists"), plan);
        REQUIRE(reason(plan) == "LinkRefused");
        input.link.status = plan.status;
    }
}

TEST_CASE("a deletion at the source is followed only on request, and never for the schemas") {
    LinkInput input = running();
    input.observed->topics[1].source_change = "deleted";
    REQUIRE_FALSE(plan_link(input).request);
    input.link.spec.on_source_deletion = "Detach";
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::detach, "b"});
    input.link.spec.on_source_deletion = "Delete";
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::remove, "b"});
    input.link.spec.state = api::LinkGoal::promoted;
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::promote});
    input.link.spec.state = api::LinkGoal::mirroring;
    SECTION("the schemas") {
        input.observed->topics[1].name = "_schemas";
    }
    SECTION("a topic that its KafkaTopic retains") {
        input.retained = {"b"};
    }
    SECTION("a cluster that retains its topics") {
        input.cluster->spec.topic_deletion_policy = "Retain";
    }
    SECTION("a topic that accepts writes") {
        input.observed->topics[1].state = "failed-over";
    }
    REQUIRE_FALSE(plan_link(input).request);
}

TEST_CASE("a tail is set aside once, and not again after a cut-over or with a new password") {
    LinkInput input = running("Mirroring", "promoted");
    input.link.spec.attachments = {{"a", true}};
    LinkPlan plan = plan_link(input);
    REQUIRE(plan.request ==
            LinkRequest{LinkAction::attach, "a", kafka::LinkRemedy::set_aside_tail});
    SECTION("it is done") {
        take_link_answer(input, {}, plan);
        input.link.status = plan.status;
    }
    SECTION("the link is adopted without a status") {
        input.link.status = {};
        plan = plan_link(input);
        REQUIRE(plan.request == LinkRequest{LinkAction::update});
        take_link_answer(input, {}, plan);
        input.link.status = plan.status;
    }
    SECTION("the status is lost after a promotion") {
        input.link.spec.state = api::LinkGoal::promoted;
    }
    SECTION("or after that of the topic") {
        input.link.spec.cut_overs = {{"a,b", api::LinkGoal::promoted}};
    }
    REQUIRE_FALSE(plan_link(input).request);

    input = running();
    input.link.spec.is_reverse = input.link.spec.sets_aside_tail = true;
    input.settings_version = "v2";
    REQUIRE(plan_link(input).request == LinkRequest{LinkAction::update});
}

}  // namespace millrace::kube_operator::reconcile::link_test
