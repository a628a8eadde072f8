#include "cli/container/container_tls.h"

#include <fmt/format.h>

#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kSecrets = "/etc/kafka/secrets/";

void offer(Variables& variables, const std::string& name, const std::string& value) {
    if (!value.empty()) {
        variables.try_emplace(name, value);
    }
}

Status translate_confluent(Variables& variables, const Container::ReadFile& read_file) {
    for (const char* store : {"KEYSTORE", "TRUSTSTORE"}) {
        if (const std::string file =
                take_variable(variables, fmt::format("KAFKA_SSL_{}_FILENAME", store));
            !file.empty()) {
            variables[fmt::format("KAFKA_SSL_{}_LOCATION", store)] = std::string(kSecrets) + file;
        }
    }
    for (const char* secret : {"KEY", "KEYSTORE", "TRUSTSTORE"}) {
        const std::string name = fmt::format("KAFKA_SSL_{}_CREDENTIALS", secret);
        if (const std::string file = take_variable(variables, name); !file.empty()) {
            const auto password = TRY(with_context(name, read_file(std::string(kSecrets) + file),
                                                   Errc::invalid_argument));
            variables[fmt::format("KAFKA_SSL_{}_PASSWORD", secret)] = java::trim(password);
        }
    }
    return {};
}

// KAFKA_TLS_<LISTENER>_CLIENT_AUTH
void translate_listener_auth(Variables& variables) {
    constexpr std::string_view kBefore = "KAFKA_TLS_";
    constexpr std::string_view kBehind = "_CLIENT_AUTH";
    for (const auto& [name, value] : Variables(variables)) {
        if (name.starts_with(kBefore) && name.substr(kBefore.size()).ends_with(kBehind)) {
            std::string listener;
            for (const char c :
                 name.substr(kBefore.size(), name.size() - kBefore.size() - kBehind.size())) {
                listener.append(c == '_' ? 2 : 1, c);  // a single one would become a dot
            }
            offer(variables, fmt::format("KAFKA_LISTENER_NAME_{}_SSL_CLIENT_AUTH", listener),
                  take_variable(variables, name));
        }
    }
}

void translate_bitnami(Variables& variables, const Container::ReadFile& read_file) {
    const bool is_pem =
        java::equals_ignoring_case(take_variable(variables, "KAFKA_TLS_TYPE"), "PEM");
    const std::string password = take_variable(variables, "KAFKA_CERTIFICATE_PASSWORD");
    const std::string client_auth = take_variable(variables, "KAFKA_TLS_CLIENT_AUTH");
    const std::string trust_store = take_variable(variables, "KAFKA_TLS_TRUSTSTORE_FILE");
    translate_listener_auth(variables);
    for (const std::string folder :
         {"/bitnami/kafka/config/certs/", "/opt/bitnami/kafka/config/certs/"}) {
        const std::string key_store =
            folder + (is_pem ? "kafka.keystore.pem" : "kafka.keystore.jks");
        const auto content = read_file(key_store);
        if (!content) {
            continue;
        }
        if (is_pem && !variables.contains("KAFKA_SSL_KEYSTORE_LOCATION")) {
            offer(variables, "KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN", *content);
            offer(variables, "KAFKA_SSL_KEYSTORE_KEY",
                  read_file(folder + "kafka.keystore.key").value_or(""));
        } else if (!is_pem) {
            offer(variables, "KAFKA_SSL_KEYSTORE_LOCATION", key_store);
            offer(variables, "KAFKA_SSL_KEYSTORE_PASSWORD", password);
            offer(variables, "KAFKA_SSL_TRUSTSTORE_PASSWORD", password);
        }
        offer(variables, "KAFKA_SSL_KEY_PASSWORD", password);
        if (!variables.contains("KAFKA_SSL_TRUSTSTORE_CERTIFICATES")) {
            offer(variables, "KAFKA_SSL_TRUSTSTORE_LOCATION",
                  !trust_store.empty()
                      ? trust_store
                      : folder + (is_pem ? "kafka.truststore.pem" : "kafka.truststore.jks"));
        }
        offer(variables, "KAFKA_SSL_CLIENT_AUTH", client_auth.empty() ? "required" : client_auth);
        return;
    }
    offer(variables, "KAFKA_SSL_CLIENT_AUTH", client_auth);
}

}  // namespace

Status translate_tls_variables(Variables& variables, const Container::ReadFile& read_file) {
    TRY(translate_confluent(variables, read_file));
    translate_bitnami(variables, read_file);
    return {};
}

}  // namespace millrace::cli
