#include "cli/kafka/connection/registry_options.h"

#include "cli/frame/profiles.h"
#include "cli/frame/server_process.h"
#include "cli/kafka/connection/client_properties.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {

Result<std::optional<registry::ClientSettings>> registry_of(const Options& options,
                                                            const Config& kafka_properties) {
    const std::string key = "schema.registry.url";
    const auto file = options.text("registry-config");
    auto values = file ? TRY(unchecked_properties(*file)).values() : kafka_properties.values();
    const bool is_typed = file || options.has("profile");
    const bool has_typed_url =
        is_typed || (values.contains(key) && !is_profile_file(values[key].origin));
    const std::string url =
        options.text_or("registry", has_typed_url ? "" : from_environment("MILLRACE_REGISTRY"));
    if (!url.empty() || options.has("registry")) {
        if (!has_typed_url && values.contains(key) && values[key].text != url) {
            values.clear();  // the login is for another registry
        }
        values[key].text = url;
    } else if (options.is_everyday() && options.text("bootstrap-server") == kDefaultBrokers) {
        values.insert({key, {.text = "http://localhost:8081"}});
    }
    // The client uses the Kafka login only with basic.auth.credentials.source=SASL_INHERIT.
    if (const auto login = kafka_properties.values().find("sasl.jaas.config");
        login != kafka_properties.values().end()) {
        values.insert(*login);
    }
    const auto find = [&values](std::string_view key) {
        const auto found = values.find(key);
        return found == values.end() ? std::nullopt : std::optional(found->second.text);
    };
    auto settings = TRY(registry::read_client_settings(find, *runtime::make_posix_file_system()));
    if (!settings && (file || options.has("registry"))) {
        return fail(Errc::invalid_argument,
                    "the registry has no URL; give --registry, such as http://localhost:8081");
    }
    return settings;
}

}  // namespace millrace::cli
