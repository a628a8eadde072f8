#include "broker/link/model/source_access.h"

#include <fmt/format.h>

#include "broker/settings/password_encoder.h"
#include "lib/base/java_values.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/runtime/version.h"
#include "lib/sasl/jvm_flags.h"
#include "lib/sasl/kafka_properties.h"
#include "lib/tls/reloading_context.h"

namespace millrace::broker::link {
namespace {

constexpr Duration kConnectTimeMax = 10s;
constexpr std::size_t kRequestsInFlightMax = 16;

struct Prepared {
    mirror::Source source;
    std::optional<tls::Settings> tls = std::nullopt;
};

Result<Prepared> prepare_source(const runtime::Runtime& runtime,
                                const settings::BrokerConfig& config, const SettingMap& plain) {
    const LinkSettings link = TRY(read_link_settings(plain));
    TRY(check_reaches_no_file(plain, config.values().link_keytab_dir));
    const auto find = [&plain](std::string_view name) {
        const auto found = plain.find(name);
        return found == plain.end() ? std::nullopt : std::optional(found->second);
    };
    Prepared prepared{
        {.bootstrap = link.source,
         .client = {.client_id = find("client.id").value_or("millrace-link"),
                    .software_version = std::string(runtime::version()),
                    .connect_timeout = std::min(link.request_timeout, kConnectTimeMax),
                    .request_timeout = link.request_timeout,
                    .in_flight_max = kRequestsInFlightMax},
         .connections = link.connections,
         .bytes_per_second = link.bytes_per_second,
         .follows_log_start = link.follows_log_start}};
    const std::string protocol = find("security.protocol").value_or("PLAINTEXT");
    const auto is = [&](std::string_view name) {
        return java::equals_ignoring_case(java::trim(protocol), name);
    };
    if (is("SSL") || is("SASL_SSL")) {
        prepared.tls = TRY(kafka::read_ssl_properties(find));
    }
    if (is("SASL_PLAINTEXT") || is("SASL_SSL")) {
        // Without it, the broker's own JAAS file would be used.
        if (java::trim(find("sasl.jaas.config").value_or("")).empty()) {
            return fail(Errc::invalid_argument, "sasl.jaas.config: a link with SASL needs it");
        }
        prepared.source.client.login = TRY(sasl::make_kafka_login(
            runtime.loop, runtime.network, runtime.files,
            java::trim(find("sasl.mechanism").value_or("GSSAPI")),
            {.find = find, .jvm_flags = sasl::kafka_jvm_flags(), .sections = {}}));
    } else if (!is("SSL") && !is("PLAINTEXT")) {
        return fail(Errc::invalid_argument,
                    "security.protocol: must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    }
    return prepared;
}

}  // namespace

Result<SettingMap> encrypt_secrets(const Config& config, SettingMap settings) {
    for (auto& [name, value] : settings) {
        if (!is_secret(name)) {
            continue;
        }
        const Result<std::string> encrypted = settings::encode_password(config, value);
        if (!encrypted) {
            return fail(Errc::invalid_argument,
                        fmt::format("{} is a secret and cannot be stored: {}; give all brokers the "
                                    "same password.encoder.secret",
                                    name, encrypted.error().message));
        }
        value = *encrypted;
    }
    return settings;
}

Result<PlainSettings> decrypt_secrets(const Config& config, SettingMap stored) {
    PlainSettings plain{std::move(stored)};
    for (auto& [name, value] : plain.values) {
        if (!is_secret(name)) {
            continue;
        }
        const auto decrypted = settings::decode_password(config, value);
        if (!decrypted) {
            return fail(Errc::invalid_argument,
                        fmt::format("cannot decrypt {}: {}; give all brokers the same "
                                    "password.encoder.secret, or update the link",
                                    name, decrypted.error().message));
        }
        value = decrypted->password;
        plain.needs_old_secret |= decrypted->by_old_secret;
    }
    return plain;
}

// The authorities of the system are in files, which the loop must not wait for.
void open_source(const runtime::Runtime& runtime, const settings::BrokerConfig& config,
                 const SettingMap& plain, const std::string& cluster_id,
                 const std::function<void(Result<mirror::Source>)>& then) {
    Result<Prepared> prepared = prepare_source(runtime, config, plain);
    if (!prepared) {
        runtime.loop.post([then, error = prepared.error()] { then(fail(error)); });
        return;
    }
    prepared->source.client.cluster_id = cluster_id;
    if (!prepared->tls) {
        runtime.loop.post([then, source = std::move(prepared->source)] { then(source); });
        return;
    }
    const auto context = std::make_shared<Result<std::shared_ptr<const tls::Context>>>();
    runtime.disk.submit_to(
        runtime::ThreadGroup{},
        [context, &files = runtime.files, settings = *prepared->tls] {
            *context = tls::Context::load(files, settings);
        },
        [context, then, source = std::move(prepared->source)]() mutable {
            if (!*context) {
                then(fail(context->error()));
                return;
            }
            source.client.tls = std::make_shared<tls::ReloadingContext>("a link", **context);
            then(std::move(source));
        });
}

}  // namespace millrace::broker::link
