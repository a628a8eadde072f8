#include "cli/kafka/connection/kafka_connection.h"

#include <catch2/catch.hpp>

#include "cli/kafka/connection/feature_advice.h"

#include "cli/kube/local_api.h"

namespace millrace::cli::kafka_connection_test {
namespace {

Result<Config> producer_properties(std::vector<std::string> pairs) {
    return client_properties(
        ClientKind::producer,
        {.file = "", .pairs = std::move(pairs), .pairs_option = "--producer-property"});
}

TEST_CASE("bootstrap addresses are parted by commas, blanks do not matter") {
    const auto endpoints = parse_bootstrap("a:1, PLAINTEXT://b:2 ,[::1]:3");
    REQUIRE(endpoints);
    REQUIRE(endpoints->size() == 3);
    REQUIRE((*endpoints)[1] == runtime::Endpoint{"b", 2});
    REQUIRE((*endpoints)[2] == runtime::Endpoint{"::1", 3});
    REQUIRE(parse_bootstrap("fd00::5:9092").value().front() == runtime::Endpoint{"fd00::5", 9092});
}

TEST_CASE("bootstrap addresses may have full-width punctuation") {
    const auto endpoints = parse_bootstrap(
        "a\xef\xbc\x9a"
        "1\xef\xbc\x8c"
        "b:2");
    REQUIRE(endpoints);
    REQUIRE((*endpoints)[0] == runtime::Endpoint{"a", 1});
}

TEST_CASE("a bootstrap address without a host is this machine") {
    REQUIRE(parse_bootstrap(":9092")->front() == runtime::Endpoint{"localhost", 9092});
}

TEST_CASE("a bootstrap address needs a port") {
    const auto text = GENERATE("a", "a:", "a:b", "", ",");
    REQUIRE_FALSE(parse_bootstrap(text));
}

TEST_CASE("a bootstrap address without a port says so") {
    const auto text = GENERATE("localhost", "localhost:", "PLAINTEXT://a", "[::1]");
    REQUIRE(parse_bootstrap(text).error().message.contains("the port is missing"));
}

TEST_CASE("properties of the client are honoured") {
    const auto config = producer_properties({"client.id=me", "request.timeout.ms=1500"});
    REQUIRE(config);
    const auto options = *cluster_options(*config);
    REQUIRE(options.connection.client_id == "me");
    REQUIRE(options.connection.request_timeout == 1500ms);
}

TEST_CASE("a property that the client does not have is left out, and told with the nearest one") {
    const auto config = producer_properties({"compresion.type=gzip", "auto.offset.reset=latest"});
    REQUIRE(config);
    REQUIRE(config->text("compression.type") == "none");
    REQUIRE(config->warnings().size() == 2);
    REQUIRE(config->warnings()[0].find("compression.type") != std::string::npos);
}

// The keys of ConsumerConfig and ProducerConfig of Kafka 3.9.2 that do nothing bad here, each with a value as people set it.
TEST_CASE("settings of Kafka's clients without a visible effect are accepted without a word") {
    const std::vector<std::string> pairs{
        "bootstrap.servers=localhost:1",
        "max.poll.records=100",
        "check.crcs=false",
        "client.rack=a",
        "connections.max.idle.ms=9",
        "metric.reporters=x.Y",
        "key.deserializer=org.apache.kafka.common.serialization.StringDeserializer",
        "key.serializer=org.apache.kafka.common.serialization.StringSerializer",
        "reconnect.backoff.ms=5",
        "receive.buffer.bytes=-1",
        "compression.gzip.level=9",
        "max.in.flight.requests.per.connection=1",
        "metadata.max.age.ms=9223372036854775807",
        "ssl.truststore.location=/x",
        "sasl.mechanism=PLAIN",
        "security.protocol=plaintext",
        "client.dns.lookup=use_all_dns_ips",
        "retries=3",
        "metadata.recovery.strategy=none"};
    for (const ClientKind kind : {ClientKind::admin, ClientKind::producer, ClientKind::consumer}) {
        const auto config =
            client_properties(kind, {.file = "", .pairs = pairs, .pairs_option = "--property"});
        INFO((config ? "" : config.error().message));
        REQUIRE(config);
        REQUIRE(config->warnings().empty());
        REQUIRE(cluster_options(*config)->connection.request_timeout == 30s);
    }
}

TEST_CASE("a group takes Kafka's assignors and the classic protocol") {
    const auto consumer = [](std::string pair) {
        return client_properties(
            ClientKind::consumer,
            {.file = "", .pairs = {std::move(pair)}, .pairs_option = "--consumer-property"});
    };
    REQUIRE(
        consumer("partition.assignment.strategy=org.apache.kafka.clients.consumer."
                 "RangeAssignor,org.apache.kafka.clients.consumer.CooperativeStickyAssignor"));
    REQUIRE(consumer("partition.assignment.strategy=x.RoundRobinAssignor").error().code ==
            Errc::unsupported);
    REQUIRE(consumer("partition.assignment.strategy=Range"));
    REQUIRE(consumer("partition.assignment.strategy=x.Own,range"));
    REQUIRE(consumer("partition.assignment.strategy=shaded.RangeAssignor"));
    REQUIRE(consumer("group.protocol=CLASSIC"));
    REQUIRE(consumer("group.protocol=consumer"));
    REQUIRE(consumer("group.protocol=streams").error().code == Errc::unsupported);
}

TEST_CASE("settings that belong to the broker in the new kinds of groups are refused") {
    const auto refusal = [](ClientKind kind, std::vector<std::string> pairs) {
        const auto config = client_properties(
            kind, {.pairs = std::move(pairs), .pairs_option = "--command-property"});
        return config ? "" : config.error().message;
    };
    REQUIRE(refusal(ClientKind::consumer, {"session.timeout.ms=9000"}).empty());
    REQUIRE(
        refusal(ClientKind::consumer, {"group.protocol=consumer", "isolation.level=read_committed"})
            .empty());
    REQUIRE(refusal(ClientKind::consumer, {"group.protocol=CONSUMER", "session.timeout.ms=9000"})
                .contains("set consumer.session.timeout.ms on the group"));
    REQUIRE(refusal(ClientKind::consumer,
                    {"group.protocol=consumer", "partition.assignment.strategy=range"})
                .contains("use group.remote.assignor"));
    REQUIRE(refusal(ClientKind::share_consumer, {"auto.offset.reset=earliest"})
                .contains("set share.auto.offset.reset on the group"));
    const auto misplaced = client_properties(
        ClientKind::share_consumer,
        {.pairs = {"share.auto.offset.reset=earliest"}, .pairs_option = "--command-property"});
    REQUIRE(misplaced->warnings().at(0).contains("it is a setting of the group"));
}

TEST_CASE("the advice tells a feature that is off from brokers that lack it") {
    kafka::ApiVersionsResponse versions;
    const auto advice = [&versions] {
        return feature_advice(versions, kafka::Feature::share, "b:9092").value_or("");
    };
    REQUIRE(advice().starts_with("The brokers do not support share groups"));
    versions.supported_features = {{"share.version", 0, 1}, {"group.version", 0, 1}};
    versions.finalized_features = {{"group.version", 1, 1}};
    REQUIRE(
        advice() ==
        "The cluster has not switched on share groups. To do so, run: kafka-features.sh --bootstrap-server b:9092 upgrade --feature share.version=1");
    versions.finalized_features.push_back({"share.version", 2, 2});
    REQUIRE(advice().empty());
}

TEST_CASE("a property that would change what is not offered is refused") {
    REQUIRE(producer_properties({"security.protocol=TLS"}).error().code == Errc::invalid_argument);
    REQUIRE(producer_properties({"transactional.id=a"}).error().code == Errc::unsupported);
    REQUIRE(producer_properties({"acks=7"}).error().code == Errc::invalid_argument);
    REQUIRE(producer_properties({"security.protocol=PLAINTEXT"}));
}

TEST_CASE("a pair without an equals sign is refused") {
    REQUIRE_FALSE(producer_properties({"acks"}));
}

TEST_CASE("only resources that report readiness are waited for") {
    REQUIRE(declared_resources("KafkaTopic a\nSecret password\nBrokerPool b\n") ==
            std::vector<std::string>{"KafkaTopic a", "BrokerPool b"});
}

}  // namespace
}  // namespace millrace::cli::kafka_connection_test
