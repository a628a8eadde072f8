#include "broker/link/model/source_access.h"

#include <fmt/format.h>

#include "broker/settings/password_encoder.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/jobs/signal.h"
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

auto submitter(const runtime::Runtime& runtime, runtime::ThreadGroup group = {}) {
    return std::bind_front(&runtime::DiskPool::submit_to, &runtime.disk, group);
}

Result<Prepared> prepare_source(const SourceAccess& access, const SettingMap& plain) {
    const runtime::Runtime& runtime = access.runtime;
    const LinkSettings link = TRY(read_link_settings(plain));
    TRY(check_reaches_no_file(plain, access.config.values().link_keytab_dir));
    const auto find = [&plain](std::string_view name) { return optional_value(plain, name); };
    Prepared prepared{
        {.bootstrap = link.source,
         .client = {.client_id = find("client.id").value_or("millrace-link"),
                    .software_version = std::string(runtime::version()),
                    .connect_timeout = std::min(link.request_timeout, kConnectTimeMax),
                    .request_timeout = link.request_timeout,
                    .in_flight_max = kRequestsInFlightMax,
                    .shared_input = std::make_shared<std::atomic<std::size_t>>()},
         .connections = link.connections,
         .bytes_per_second = link.bytes_per_second,
         .follows_log_start = link.follows_log_start}};
    const auto protocol = upper_case(java::trim(find("security.protocol").value_or("PLAINTEXT")));
    if (protocol == "SSL" || protocol == "SASL_SSL") {
        prepared.tls = TRY(kafka::read_ssl_properties(find));
    }
    if (protocol == "SASL_PLAINTEXT" || protocol == "SASL_SSL") {
        // Without it, the broker's own JAAS file would be used.
        if (java::trim(find("sasl.jaas.config").value_or("")).empty()) {
            return fail(Errc::invalid_argument, "sasl.jaas.config: a link with SASL needs it");
        }
        kafka::ClientOptions& client = prepared.source.client;
        const std::string mechanism(java::trim(find("sasl.mechanism").value_or("GSSAPI")));
        if (mechanism == object_store::kIamMechanism) {
            const bool is_verified = prepared.tls && prepared.tls->verify_server_name;
            const sasl::JaasEntry entry = TRY(sasl::parse_jaas_entry(*find("sasl.jaas.config")));
            client.login = TRY(object_store::make_iam_login(runtime.loop, entry,
                                                            is_verified ? access.aws : nullptr));
            return prepared;
        }
        client.login =
            TRY(sasl::make_kafka_login(runtime.loop, runtime.network, runtime.files, mechanism,
                                       {.find = find, .jvm_flags = sasl::kafka_jvm_flags()}));
        if (sasl::find_scram(mechanism) != nullptr) {
            client.run_login_step = submitter(runtime, access.logins);
        }
    } else if (protocol != "SSL" && protocol != "PLAINTEXT") {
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

jobs::Future<SettingMap> SourceAccess::encrypt(const SettingMap& plain) const {
    return jobs::off_the_loop<SettingMap>(
        submitter(runtime), std::bind_front(encrypt_secrets, config.in_force(), plain));
}

jobs::Future<PlainSettings> SourceAccess::decrypt(const SettingMap& stored) const {
    return jobs::off_the_loop<PlainSettings>(
        submitter(runtime), std::bind_front(decrypt_secrets, config.in_force(), stored));
}

// The authorities of the system are in files, which the loop must not wait for.
jobs::Job<mirror::Source> SourceAccess::open(SettingMap plain, std::string cluster_id) const {
    Prepared prepared = CO_TRY(prepare_source(*this, plain));
    prepared.source.client.cluster_id = std::move(cluster_id);
    if (prepared.tls) {
        const auto load = [&files = runtime.files, settings = *prepared.tls] {
            return tls::Context::load(files, settings);
        };
        const auto context =
            CO_TRY(co_await jobs::off_the_loop<std::shared_ptr<const tls::Context>>(
                submitter(runtime), load));
        prepared.source.client.tls = std::make_shared<tls::ReloadingContext>("a link", context);
    }
    co_return prepared.source;
}

}  // namespace millrace::broker::link
