#include "cli/kafka/connection/client_login.h"

#include "cli/frame/event_runner.h"
#include "lib/base/java_values.h"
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

}  // namespace millrace::cli
