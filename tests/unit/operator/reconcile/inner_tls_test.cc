// The way of an ensemble and its brokers from plain text to mutual TLS, and back.
#include "operator/reconcile/cluster/inner_tls.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::inner_tls_test {
namespace {

using namespace ensemble_fixture;

using resources::TlsStep;

bool has(const resources::Node& node, std::string_view argument) {
    return std::ranges::count(node.arguments, argument) > 0;
}

// Members in plain text whose image can do TLS, with the brokers of one cluster.
EnsembleInput plain_ensemble(std::int64_t members) {
    EnsembleInput input = fresh(members);
    input.ensemble.spec.tls = "Auto";
    input.users = {.clusters = 1, .has_plain_brokers = true};
    input = settled(std::move(input), 1);
    for (MemberReport& report : input.reports) {
        report.plain_clients = 0;
    }
    return input;
}

// Replaces outdated pods, one after the other, until there is none. All members understand each other all the way. Returns the restarts.
int roll(EnsembleInput& input) {
    int restarts = 0;
    for (std::size_t i = 0, current = 0; current < input.pods.size();
         i = (i + 1) % input.pods.size()) {
        input.ensemble.status = plan_ensemble(input).status;
        if (input.pods[i].tls == tls_step(input)) {
            ++current;
            continue;
        }
        EnsembleInput without = input;
        without.pods.erase(without.pods.begin() + static_cast<std::ptrdiff_t>(i));
        without.reports.erase(without.reports.begin() + static_cast<std::ptrdiff_t>(i));
        input.pods[i].tls = tls_step(without);
        current = 0;
        REQUIRE(++restarts < 20);
        for (const PodView& from : input.pods) {
            for (const PodView& to : input.pods) {
                REQUIRE((from.tls >= TlsStep::used ? to.tls >= TlsStep::accepted
                                                   : to.tls < TlsStep::members));
            }
            REQUIRE(!(input.users.has_plain_brokers && from.tls == TlsStep::required));
            REQUIRE(!(input.users.has_tls_brokers && from.tls == TlsStep::off));
        }
    }
    return restarts;
}

TEST_CASE("members and brokers reach each other all the way to TLS and back") {
    for (const std::int64_t members : {1, 3, 5}) {
        EnsembleInput input = plain_ensemble(members);
        REQUIRE(roll(input) == 0);
        input.users.is_secured = true;
        REQUIRE(roll(input) <= 3 * members);
        REQUIRE(input.ensemble.status.tls == "Offered");
        REQUIRE(contains(told(plan_ensemble(input), "Unprotected").message, "brokers use it"));

        input.users.has_plain_brokers = false;
        input.users.has_tls_brokers = true;
        REQUIRE(roll(input) == members);
        REQUIRE(input.ensemble.status.tls == "Required");
        REQUIRE(has(wanted_members(input).front(), "client.forceTls=true"));
        REQUIRE(api::find_condition(input.ensemble.status.conditions, "Unprotected") == nullptr);

        input.users.is_secured = false;
        roll(input);
        REQUIRE(input.ensemble.status.tls == "Ending");
        input.users.has_plain_brokers = true;
        input.users.has_tls_brokers = false;
        REQUIRE(roll(input) == members);
        REQUIRE(input.ensemble.status.tls == "Off");
    }
}

TEST_CASE("other clients keep the plain text of an ensemble open, unless TLS is required") {
    EnsembleInput input = plain_ensemble(3);
    input.users = {.clusters = 1, .is_secured = true};
    reported(input, 2).plain_clients = 1;
    roll(input);
    REQUIRE(tls_step(input) == TlsStep::members);
    REQUIRE(contains(told(plan_ensemble(input), "Unprotected").message, "clients use it"));
    // Those of a member that has just been restarted may not be back yet.
    reported(input, 2).plain_clients = 0;
    pod(input, 2).created = input.environment.now;
    REQUIRE(tls_step(input) == TlsStep::members);
    input.ensemble.spec.tls = "Required";
    roll(input);
    REQUIRE(tls_step(input) == TlsStep::required);
    input.ensemble.spec.tls = "Auto";
    input.users = {};
    REQUIRE(roll(input) == 0);
    input.ensemble.spec.tls = "Optional";
    REQUIRE(roll(input) == 3);
    REQUIRE(input.ensemble.status.tls == "Offered");
}

TEST_CASE("members of an older image are not restarted for TLS; new ones begin with it") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.tls = "Auto";
    input.users = {.clusters = 1, .is_secured = true, .has_plain_brokers = true};
    REQUIRE(deleted_pods(plan_ensemble(input)).empty());
    REQUIRE(member_certificates(input).empty());
    REQUIRE(contains(told(plan_ensemble(input), "Unprotected").message, "newer spec.image"));

    input = fresh(3);
    input.ensemble.spec.tls = "Auto";
    input.users = {.clusters = 1, .is_secured = true};
    REQUIRE(tls_step(input) == TlsStep::required);
    REQUIRE(member_certificates(input).at(2).names.contains("*.zoo-coordinators.ns.svc"));
}

resources::Node first_broker(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181").front().nodes.front();
}

TEST_CASE("brokers of an older image keep their settings; others guard their admin port") {
    ClusterInput input = cluster_fixture::fresh(1);
    input.cluster.spec.security.authorization = "simple";
    input.cluster.spec.config["super.users"] = "User:root";
    input = cluster_fixture::settled(std::move(input), 0);
    const std::string own =
        "super.users=User:CN=demo-kafka,O=millrace.dev;User:CN=demo-operator,O=millrace.dev";
    input.pods[0].ports = {{"inter-tls", 9090}};
    REQUIRE(first_broker(input).tls == TlsStep::off);
    REQUIRE(has(first_broker(input), own));
    input.reports[0].knows_admin_tls = true;
    REQUIRE(first_broker(input).tls == TlsStep::required);
    REQUIRE(has(first_broker(input), own + ";User:root"));

    input.cluster.spec.security = {};
    REQUIRE(first_broker(input).ports == std::vector<resources::Port>{{"inter-tls", 9090},
                                                                      {"inter-plain", 9091},
                                                                      {"plaintext", 9092}});
    REQUIRE(has(first_broker(input), "listener.name.inter-tls.ssl.client.auth=required"));
}

TEST_CASE("brokers get TLS and a login for coordinators of others, and are open without them") {
    ClusterInput input = cluster_fixture::fresh(1);
    input.cluster.spec.security.authorization = "simple";
    const auto open = [&input] {
        const ClusterPlan plan = plan_cluster(input);
        const api::Condition* found = api::find_condition(plan.status.conditions, "Unprotected");
        return found == nullptr ? "" : found->message;
    };
    REQUIRE(first_broker(input).coordinator_secret.empty());
    REQUIRE(contains(open(), "any client that reaches the coordinators"));

    api::CoordinatorAccess& access = input.cluster.spec.access;
    access.login_secret = "login";
    REQUIRE(first_broker(input).coordinator_secret == "demo-coordinator-access");
    REQUIRE(first_broker(input).variables.at("KAFKA_OPTS").ends_with(kAccessJaasEntry));
    REQUIRE(!has(first_broker(input), "zookeeper.ssl.client.enable=true"));
    REQUIRE(contains(open(), "to the coordinators without TLS"));

    access.trusted_secret = "ca";
    const std::string own =
        "zookeeper.ssl.keystore.location=/etc/millrace-coordinators/zookeeper-client.pem";
    REQUIRE(has(first_broker(input), "zookeeper.ssl.client.enable=true"));
    REQUIRE(!has(first_broker(input), own));
    REQUIRE(open().empty());
    access.certificate.secret = "client";
    REQUIRE(has(first_broker(input), own));
}

TEST_CASE("without the Secrets for their coordinators no broker is made or restarted") {
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(1), 0);
    input.cluster.spec.access.trusted_secret = "ca";
    input.risks.reset();
    REQUIRE(cluster_fixture::deleted_pods(plan_cluster(input)).size() == 1);
    input.access_problem = "there is no Secret ca";
    input.pools[0].spec.replicas = 2;
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(cluster_fixture::deleted_pods(plan).empty());
    REQUIRE(plan.nodes.size() == 1);
    REQUIRE(api::find_condition(plan.status.conditions, "Ready")->reason == "CoordinatorAccess");
}

TEST_CASE("the first brokers of a secured cluster wait for the TLS of their ensemble") {
    ClusterInput input = cluster_fixture::fresh(1);
    input.cluster.spec.security.authorization = "simple";
    input.ensemble = plain_ensemble(1).ensemble;
    REQUIRE(!awaited_tls(input).empty());
    input.ensemble->status.tls = "Offered";
    REQUIRE(awaited_tls(input).empty());
    REQUIRE(first_broker(input).coordinator_secret == "zoo-client-tls");
    input.ensemble->spec.tls = "Disabled";
    input.ensemble->status.tls = "Ending";
    REQUIRE(awaited_tls(input).empty());
    REQUIRE(first_broker(input).coordinator_secret.empty());
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::inner_tls_test
