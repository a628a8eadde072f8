// Listeners of brokers: their addresses, and the way from one listener between brokers to another.
#include "operator/reconcile/cluster/listeners.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::listeners_test {
namespace {

using namespace cluster_fixture;
using Catch::Contains;

std::vector<resources::Node> brokers_of(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181/default-demo").front().nodes;
}

// The value of a setting in the arguments of a node; empty when they lack it.
std::string argument(const resources::Node& node, const std::string& key) {
    for (const std::string& word : node.arguments) {
        if (word.starts_with(key + "=")) {
            return word.substr(key.size() + 1);
        }
    }
    return "";
}

std::string applied(const ClusterPlan& plan, std::string_view kind, std::string_view name) {
    for (const Action& action : plan.actions) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        if (apply != nullptr && apply->json.contains(fmt::format(R"("kind":"{}")", kind)) &&
            apply->json.contains(fmt::format(R"("name":"{}","namespace")", name))) {
            return apply->json;
        }
    }
    return "";
}

// Brokers that serve, with the ports that their pods would show.
ClusterInput running(ClusterInput input) {
    const std::vector<resources::Node> nodes = brokers_of(input);
    input = settled(std::move(input), 0);
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        input.pods[i].ports = nodes[i].ports;
    }
    return input;
}

std::string open_ways(const ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    const api::Condition* found = api::find_condition(plan.status.conditions, "Unprotected");
    return found == nullptr ? "" : found->reason + ": " + found->message;
}

TEST_CASE("settings that contradict those of the operator do not reach a broker's file") {
    ClusterInput input = running(fresh(1));
    const std::string before = brokers_of(input).front().files.at("server.properties");
    input.cluster.spec.config["security.inter.broker.protocol"] = "PLAINTEXT";
    input.cluster.spec.config["node.id"] = "7";
    REQUIRE(brokers_of(input).front().files.at("server.properties") == before);
}

TEST_CASE("brokers that share a listener with clients keep their settings") {
    ClusterInput input = running(fresh(2));
    const resources::Node node = brokers_of(input).front();
    REQUIRE(node.arguments ==
            std::vector<std::string>{
                "/etc/millrace/server.properties", "--override",
                "listeners=PLAINTEXT://0.0.0.0:9092", "--override",
                "advertised.listeners=PLAINTEXT://demo-brokers-0.demo-brokers.default.svc:9092",
                "--override", "millrace.admin.listener=0.0.0.0:9404"});
    REQUIRE_THAT(node.files.at("server.properties"),
                 Contains("inter.broker.listener.name=PLAINTEXT\n"
                          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT\n"));
    REQUIRE(applied(plan_cluster(input), "NetworkPolicy", "demo-brokers").empty());
    input.cluster.spec.listeners = {{"plaintext", 9092, "internal"}};
    REQUIRE(brokers_of(input).front().settings_hash() == node.settings_hash());
}

TEST_CASE("each broker can reach every other one all the way to TLS and ACLs") {
    ClusterInput input = running(fresh(3));
    input.cluster.spec.listeners = {{"login", 9092, "internal", true, "scram-sha-512"}};
    input.cluster.spec.security.authorization = "simple";
    int restarts = 0;
    for (bool changed = true; std::exchange(changed, false);) {
        for (std::size_t i = 0; i < input.pods.size(); ++i) {
            const resources::Node node = brokers_of(input)[i];
            if (input.pods[i].settings_hash == node.settings_hash()) {
                continue;
            }
            REQUIRE_THAT(open_ways(input), Contains("former listeners stay open"));
            input.pods[i].settings_hash = node.settings_hash();
            input.pods[i].ports = node.ports;
            changed = true;
            REQUIRE(++restarts <= 9);
            for (const PodView& from : input.pods) {
                for (const PodView& to : input.pods) {
                    REQUIRE(std::ranges::count(to.ports, from.ports.front()) == 1);
                }
                const bool authorizes = !argument(node, "authorizer.class.name").empty();
                REQUIRE((!authorizes || from.ports.front().name == kInterTls));
            }
        }
    }
    const resources::Node node = brokers_of(input).front();
    REQUIRE(argument(node, "listener.security.protocol.map") == "INTER-TLS:SSL,LOGIN:SASL_SSL");
    REQUIRE(argument(node, "listener.name.inter-tls.ssl.client.auth") == "required");
    REQUIRE(argument(node, "super.users") ==
            "User:CN=demo-kafka,O=millrace.dev;User:CN=demo-operator,O=millrace.dev");
    REQUIRE_THAT(open_ways(input), !Contains("former"));
    input.cluster.spec.listeners.clear();
    input.cluster.spec.security = {};
    REQUIRE(brokers_of(input).front().ports.front().name == kInterTls);
}

TEST_CASE("a new broker waits for its load balancer; one with data does not, and is not rolled") {
    ClusterInput input = fresh(1);
    input.cluster.spec.listeners = {{"out", 9094, "loadbalancer"}};
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(count_applies(plan, "Pod") == 0);
    REQUIRE_THAT(
        applied(plan, "Service", "demo-brokers-0-out"),
        Contains(R"("type":"LoadBalancer")") &&
            Contains(R"("selector":{"millrace.dev/cluster":"demo","millrace.dev/node-id":"0")"));
    REQUIRE(api::find_condition(plan.status.conditions, "Ready")->reason == "WaitingForListener");

    input.services["demo-brokers-0-out"] = {"s1", "out", 0, 31000, "2001:db8::1"};
    input.services["demo-out-bootstrap"] = {"s2", "out", std::nullopt, 31001, "lb.example.org"};
    REQUIRE(argument(brokers_of(input).front(), "advertised.listeners")
                .ends_with(":9091,OUT://[2001:db8::1]:9094"));
    REQUIRE(plan_cluster(input).status.listeners.front().bootstrap == "lb.example.org:9094");
    REQUIRE_THAT(open_ways(input), Contains("OpenToTheWorld: listener out"));

    input = running(input);
    input.risks.reset();
    input.services.clear();
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    input.pods.clear();
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 1);
}

TEST_CASE("templates give each broker its address, and its certificate the names") {
    ClusterInput input = fresh(2);
    api::ListenerSpec port{"port", 9094, "nodeport", true};
    port.services.node_port_template = "32100 + {nodeId}";
    api::ListenerSpec proxy{"proxy", 9095, "cluster-ip", true};
    proxy.host_template = "{nodePodName}.example.org";
    proxy.port_template = "9100 + {nodeId}";
    proxy.brokers = {{.id = 0, .host = "first.example.org", .port = 443}};
    input.cluster.spec.listeners = {port, proxy};
    REQUIRE_THAT(applied(plan_cluster(input), "Service", "demo-brokers-1-port"),
                 Contains(R"("nodePort":32101)"));
    input.services["demo-brokers-0-port"] = {"s1", "port", 0, 32100, ""};
    input.services["demo-brokers-1-port"] = {"s2", "port", 1, 32101, ""};
    input = running(input);
    input.pods[0].host_ip = "192.0.2.7";
    const std::vector<resources::Node> nodes = brokers_of(input);
    REQUIRE(argument(nodes[0], "advertised.listeners")
                .ends_with("PORT://$(HOST_IP):32100,PROXY://first.example.org:443"));
    REQUIRE(argument(nodes[1], "advertised.listeners")
                .ends_with("PROXY://demo-brokers-1.example.org:9101"));
    REQUIRE_THAT(resources::pod(nodes[0]), Contains("status.hostIP"));
    const std::set<std::string> names = plan_cluster(input).certificates.at(1).names;
    for (const char* name :
         {"192.0.2.7", "demo-brokers-1.example.org", "demo-bootstrap.default.svc",
          "demo-proxy-bootstrap", "demo-brokers-1.demo-brokers.default.svc"}) {
        REQUIRE(names.contains(name));
    }
    REQUIRE(!names.contains("$(HOST_IP)"));
}

// Two brokers on two machines, whose certificates name only the first one.
ClusterInput with_tls_listener(const std::string& type) {
    ClusterInput input = fresh(2);
    input.cluster.spec.listeners = {{"out", 9094, type, true}};
    input.services = {{"demo-brokers-0-out", {"s0", "out", 0, 32100, "b0.example.org"}},
                      {"demo-brokers-1-out", {"s1", "out", 1, 32101, "b1.example.org"}},
                      {"demo-out-bootstrap", {"s2", "out", std::nullopt, 32000, "lb.example.org"}}};
    input = running(input);
    input.pods[0].host_ip = "192.0.2.7";
    input.pods[1].host_ip = "fd00::8";
    for (BrokerReport& report : input.reports) {
        report.knows_admin_tls = true;
        report.served_names.emplace().insert("192.0.2.7");
    }
    return input;
}

// The bootstrap address, and the reason of the condition Ready.
std::string published(const ClusterInput& input) {
    const api::KafkaClusterStatus status = plan_cluster(input).status;
    return status.listeners.at(0).bootstrap + " " +
           api::find_condition(status.conditions, "Ready")->reason;
}

TEST_CASE("a machine is in the status only once every serving broker's certificate names it") {
    ClusterInput input = with_tls_listener("nodeport");
    input.reports[1].served_names->insert("fd00:0:0:0:0:0:0:8");
    REQUIRE(published(input) == "192.0.2.7:32000 WaitingForListener");
    SECTION("the other broker loads its certificate") {
        input.reports[0].served_names = input.reports[1].served_names;
    }
    SECTION("its image does not tell") {
        input.reports[0].served_names.reset();
    }
    SECTION("the certificate is the user's") {
        input.cluster.spec.listeners[0].certificate.secret = "own";
    }
    SECTION("a broker that does not answer neither adds nor removes an address") {
        input.reports[0] = {.broker_id = 0};
        input.reports[1].controller_id = 1;
        REQUIRE(published(input) == " WaitingForListener");
        input.reports.erase(input.reports.begin());
        REQUIRE(published(input) == " WaitingForListener");
        input.cluster.status.listeners = {{"out", "192.0.2.7:32000,[fd00::8]:32000"}};
    }
    REQUIRE(published(input) == "192.0.2.7:32000,[fd00::8]:32000 Serving");
}

TEST_CASE("a load balancer is in the status only once the served certificates name it") {
    ClusterInput input = with_tls_listener("loadbalancer");
    input.reports[0].served_names->insert("lb.example.org");
    REQUIRE(published(input) == " WaitingForListener");
    REQUIRE(plan_cluster(input).certificates.at(1).names.contains("lb.example.org"));
    input.pods[1].ready = false;
    REQUIRE(published(input) == "lb.example.org:9094 Starting");
}

TEST_CASE("a new pod waits for a certificate that the operator can issue, and none is rolled") {
    ClusterInput input = with_tls_listener(GENERATE("nodeport", "loadbalancer"));
    resources::Node node = brokers_of(input)[0];
    REQUIRE_THAT(resources::pod(node),
                 Contains("listener.name.out.millrace.ssl.await.certificate=true"));
    node.certified_listeners.clear();
    REQUIRE(node.settings_hash() == input.pods[0].settings_hash);
    SECTION("the certificate is the user's") {
        input.cluster.spec.listeners[0].certificate.secret = "own";
    }
    SECTION("the CA is of no use") {
        input.certificates_problem = "there is no ca.key";
    }
    REQUIRE_THAT(resources::pod(brokers_of(input)[0]), !Contains("await.certificate"));
}

TEST_CASE("a certificate keeps the address that an outdated pod advertises") {
    ClusterInput input = with_tls_listener("loadbalancer");
    input.pods[0].certified_hosts = {"former.example.org"};
    const std::set<std::string> names = plan_cluster(input).certificates.at(0).names;
    REQUIRE(names.contains("former.example.org"));
    REQUIRE(names.contains("b0.example.org"));
}

TEST_CASE("Services of brokers and listeners that are gone are deleted") {
    ClusterInput input = fresh(1);
    input.cluster.spec.listeners = {{"in", 9094, "cluster-ip"}};
    input = running(input);
    input.services = {{"demo-brokers-0-in", {"s1", "in", 0, 0, ""}},
                      {"demo-brokers-0-out", {"s2", "out", 0, 0, ""}},
                      {"demo-brokers-7-in", {"s3", "in", 7, 0, ""}}};
    std::vector<std::string> deleted;
    for (const Action& action : plan_cluster(input).actions) {
        if (const auto* object = std::get_if<DeleteObject>(&action)) {
            deleted.push_back(object->uid);
        }
    }
    REQUIRE(deleted == std::vector<std::string>{"s2", "s3"});
}

TEST_CASE("the port between brokers is closed to all but brokers and the operator") {
    ClusterInput input = fresh(1);
    input.environment.operator_namespace = "ops";
    input.cluster.spec.listeners = {{"plain", 9092, "internal"}};
    input.cluster.spec.listeners[0].peers = R"([{"podSelector":{"matchLabels":{"app":"shop"}}}])";
    const std::string policy = applied(plan_cluster(input), "NetworkPolicy", "demo-brokers");
    REQUIRE_THAT(policy, Contains(R"({"app":"shop"}}}],"ports":[{"port":9092,)"));
    REQUIRE_THAT(policy, Contains(R"("millrace-operator"}}}],"ports":[{"port":9091,)"));
    REQUIRE_THAT(policy, Contains(R"("kubernetes.io/metadata.name":"ops")"));
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::listeners_test
