#include "cli/kafka/connection/client_login.h"

#include "cli/frame/event_runner.h"
#include "cli/frame/input_file.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/properties_writer.h"
#include "lib/base/text.h"
#include "lib/object_store/iam_login.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/sasl/jvm_flags.h"
#include "lib/sasl/kafka_properties.h"

namespace millrace::cli {
namespace {

// A login with a loop of its own: tools judge their properties before they have one.
class ToolLogin final : public sasl::Login {
 public:
    Status open(std::string_view mechanism, const sasl::KafkaProperties& properties) {
        if (mechanism == object_store::kIamMechanism) {
            const auto entry =
                sasl::parse_jaas_entry(properties.find("sasl.jaas.config").value_or(""));
            x_login = TRY(object_store::make_iam_login(
                x_runner.loop(), TRY(with_context("sasl.jaas.config", entry)),
                fail(Errc::invalid_argument,
                     "sasl.jaas.config: a tool needs awsAccessKeyId and awsSecretAccessKey")));
            return {};
        }
        x_login = TRY(sasl::make_kafka_login(x_runner.loop(), x_runner.network(), *x_files,
                                             mechanism, properties));
        return {};
    }

    std::string_view mechanism() const override { return x_login->mechanism(); }

    void begin(const std::string& host, Callback then) override {
        x_runner.loop().run_turn(Duration{});  // reads the clocks
        then(x_runner.await<Result<std::unique_ptr<sasl::ClientExchange>>>(
            [&](auto made) { x_login->begin(host, std::move(made)); }));
    }

 private:
    EventRunner x_runner;
    std::unique_ptr<runtime::FileSystem> x_files = runtime::make_posix_file_system();
    std::unique_ptr<sasl::Login> x_login;
};

Status imply_protocol(std::map<std::string, std::string>& given, std::vector<Property>& implied) {
    const bool has_user = given.contains("sasl.username");
    const std::string tls = lower_case(given["tls.enabled"]);
    const std::string protocol = upper_case(given["security.protocol"]);
    const bool has_store =
        given.contains("ssl.truststore.location") || given.contains("ssl.key.location");
    const bool has_tls =
        tls.empty() ? protocol.ends_with("SSL") || (protocol.empty() && has_store) : tls == "true";
    if (has_user && !has_tls && protocol.empty() &&
        upper_case(given["sasl.mechanism"]) == "PLAIN") {
        return fail(
            Errc::invalid_argument,
            "PLAIN sends the password as it is; set security.protocol to SASL_SSL or SASL_PLAINTEXT");
    }
    if (protocol.empty() || protocol == "SSL" || protocol == "PLAINTEXT" || !tls.empty()) {
        const std::string login = has_user || protocol.starts_with("SASL_") ? "SASL_" : "";
        implied.push_back({"security.protocol", login + (has_tls ? "SSL" : "PLAINTEXT")});
    }
    return {};
}

}  // namespace

Result<std::shared_ptr<sasl::Login>> client_login(const Config& properties) {
    if (!java::equals_ignoring_case(properties.text("security.protocol").substr(0, 5), "SASL_")) {
        return nullptr;
    }
    const auto find = [&properties](std::string_view key) {
        return properties.has(key) ? std::optional(properties.text(key)) : std::nullopt;
    };
    auto login = std::make_shared<ToolLogin>();
    TRY(login->open(find("sasl.mechanism").value_or("GSSAPI"),
                    {.find = find, .jvm_flags = sasl::kafka_jvm_flags()}));
    return login;
}

Result<ConfigSource> implied_security(std::span<const ConfigSource> layers) {
    std::map<std::string, std::string> given;
    for (const ConfigSource& layer : layers) {
        for (const Property& entry : layer.entries) {
            given[entry.key] = trim_text(entry.value);
        }
    }
    std::vector<Property> implied;
    const bool has_user = given.contains("sasl.username");
    if (has_user != given.contains("sasl.password")) {
        return fail(Errc::invalid_argument,
                    "sasl.username and sasl.password go together; set both");
    }
    if (has_user) {
        const std::string mechanism =
            upper_case(value_or(given, "sasl.mechanism", "SCRAM-SHA-256"));
        implied.push_back({"sasl.mechanism", mechanism});
        implied.push_back(
            {"sasl.jaas.config",
             fmt::format(
                 "org.apache.kafka.common.security.{}LoginModule required username={} password={};",
                 mechanism == "PLAIN" ? "plain.Plain" : "scram.Scram",
                 jaas_quoted(given["sasl.username"]), jaas_quoted(given["sasl.password"]))});
    }
    for (const auto& [file, text] :
         {std::pair{"ssl.key.location", "ssl.keystore.key"},
          {"ssl.certificate.location", "ssl.keystore.certificate.chain"}}) {
        if (given.contains(file)) {
            implied.push_back({text, TRY(read_input_file(given[file]))});
        }
    }
    TRY(imply_protocol(given, implied));
    return ConfigSource{.entries = std::move(implied), .origin = "the login"};
}

}  // namespace millrace::cli
