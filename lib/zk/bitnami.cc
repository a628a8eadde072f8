#include "lib/zk/bitnami.h"

#include <cstdlib>

#include "lib/base/java_values.h"

namespace millrace::zk {
namespace {

constexpr std::uint64_t kPemBytesMax = 1 << 20;

std::string variable(const char* name) {
    const char* const value = std::getenv(name);
    return value == nullptr ? "" : value;
}

bool is_yes(std::string_view value) {
    return java::equals_ignoring_case(value, "yes") ||
           java::parse_boolean(value).value_or(value == "1");
}

void offer(Properties& properties, std::string_view name, std::string value) {
    if (!value.empty()) {
        properties.try_emplace(std::string(name), std::move(value));
    }
}

void add_stores(runtime::FileSystem& files, Properties& properties) {
    const bool is_pem = java::equals_ignoring_case(variable("KAFKA_ZOOKEEPER_TLS_TYPE"), "PEM");
    const std::string ending = is_pem ? ".pem" : ".jks";
    offer(properties, "ssl.trustStore.location", variable("KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_FILE"));
    for (const std::string stem :
         {"/bitnami/kafka/config/certs/zookeeper.", "/opt/bitnami/kafka/config/certs/zookeeper."}) {
        if (const std::string path = stem + "truststore" + ending; files.exists(path)) {
            offer(properties, "ssl.trustStore.location", path);
        }
        const std::string path = stem + "keystore" + ending;
        if (!files.exists(path) || properties.contains("ssl.keyStore.location")) {
            continue;
        }
        offer(properties, "ssl.keyStore.location", path);
        // A PEM store has its key in a second file.
        const Result<Bytes> key = files.read_file(stem + "keystore.key", kPemBytesMax);
        if (is_pem && key) {
            offer(properties, kKeyStoreText,
                  to_text(files.read_file(path, kPemBytesMax).value_or(Bytes())) + "\n" +
                      to_text(*key));
        }
    }
    offer(properties, "ssl.keyStore.password", variable("KAFKA_ZOOKEEPER_TLS_KEYSTORE_PASSWORD"));
    offer(properties, "ssl.trustStore.password",
          variable("KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD"));
}

}  // namespace

void add_bitnami_kafka(runtime::FileSystem& files, Properties& properties) {
    const std::string protocol = variable("KAFKA_ZOOKEEPER_PROTOCOL");
    if (protocol.contains("SASL")) {
        offer(properties, kLoginUser, variable("KAFKA_ZOOKEEPER_USER"));
        offer(properties, kLoginPassword, variable("KAFKA_ZOOKEEPER_PASSWORD"));
    }
    if (protocol.contains("SSL")) {
        offer(properties, "client.secure", "true");
        const std::string verifies = variable("KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME");
        if (!verifies.empty() && !is_yes(verifies)) {
            offer(properties, "ssl.hostnameVerification", "false");
        }
        add_stores(files, properties);
    }
}

void add_bitnami_zookeeper(Properties& properties) {
    if (is_yes(variable("ZOO_ENABLE_AUTH"))) {
        offer(properties, kLoginUser, variable("ZOO_CLIENT_USER"));
        offer(properties, kLoginPassword, variable("ZOO_CLIENT_PASSWORD"));
    }
}

}  // namespace millrace::zk
