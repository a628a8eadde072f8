#include "cli/bucket/bucket_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/frame/input_file.h"
#include "lib/base/unicode.h"
#include "lib/java/config_providers.h"
#include "lib/runtime/program.h"

namespace millrace::cli {
namespace {

using object_store::kSettingPrefix;

void warn_of_misspelled(const ConfigSource& file) {
    const std::vector<std::string_view> names = object_store::setting_names();
    for (const Property& entry : file.entries) {
        const std::string name =
            entry.key.substr(std::min(kSettingPrefix.size(), entry.key.size()));
        if (!entry.key.starts_with(kSettingPrefix) || std::ranges::count(names, name) > 0) {
            continue;
        }
        if (const auto nearest = nearest_name(name, names)) {
            fmt::print(stderr, "Warning: {}:{}: {} is not used here; did you mean {}{}?\n",
                       file.name, entry.line, unicode::excerpt(entry.key), kSettingPrefix,
                       *nearest);
        }
    }
}

// The providers of other settings may need files that only the broker's machine has.
Result<ConfigSource> read_file_layer(const std::string& path, std::string_view prefix) {
    auto entries = TRY(parse_input_file(path, parse_properties));
    std::erase_if(entries, [prefix](const Property& entry) {
        return !entry.key.starts_with(prefix) && !entry.key.starts_with("config.providers");
    });
    return ConfigSource{.name = path, .entries = std::move(entries)};
}

// The file, and then the options.
Result<std::vector<ConfigSource>> read_layers(const Options& options) {
    std::vector<ConfigSource> layers;
    if (const auto path = options.text("config")) {
        layers.push_back(TRY(read_file_layer(*path, kSettingPrefix)));
        warn_of_misspelled(layers.front());
    }
    ConfigSource given{.origin = "the command line"};
    for (const std::string_view name : object_store::setting_names()) {
        std::string option(name);
        std::ranges::replace(option, '.', '-');
        if (const auto value = options.text(option)) {
            given.entries.push_back(
                {.key = fmt::format("{}{}", kSettingPrefix, name), .value = *value});
            for (ConfigSource& file : layers) {
                std::erase_if(file.entries, [&given](const Property& entry) {
                    return entry.key == given.entries.back().key;
                });
            }
        }
    }
    layers.push_back(std::move(given));
    TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    return layers;
}

Result<object_store::SettingSource> settings_in(const std::vector<ConfigSource>& layers) {
    std::map<std::string, std::string, std::less<>> values;
    for (const ConfigSource& layer : layers) {
        for (const Property& entry : layer.entries) {
            if (entry.value.starts_with("${") && entry.value.contains('}')) {
                return fail(Errc::invalid_argument,
                            fmt::format("{} has a variable that no config provider has resolved; "
                                        "check config.providers, and that the value exists here",
                                        unicode::excerpt(entry.key)));
            }
            values[entry.key] = entry.value;
        }
    }
    return object_store::SettingSource([values](std::string_view name) {
        const auto found = values.find(name);
        return found == values.end() ? std::nullopt : std::optional(found->second);
    });
}

Result<object_store::Configuration> configuration_of(const std::vector<ConfigSource>& layers) {
    auto configuration = object_store::read_configuration(TRY(settings_in(layers)));
    if (!configuration) {
        return fail(Errc::invalid_argument,
                    kafka::hide_provided_values(configuration.error().message, layers));
    }
    return configuration;
}

}  // namespace

Result<object_store::Configuration> read_bucket_options(const Options& options) {
    return configuration_of(TRY(read_layers(options)));
}

Result<std::optional<std::string>> read_config_value(const Options& options,
                                                     std::string_view name) {
    std::vector<ConfigSource> layers;
    if (const auto path = options.text("config")) {
        layers.push_back(TRY(read_file_layer(*path, name)));
        TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    }
    return TRY(settings_in(layers))(name);
}

Result<std::unique_ptr<object_store::Store>> open_bucket(
    const runtime::Runtime& runtime, const object_store::Configuration& configuration) {
    return object_store::open_configured(runtime, configuration);
}

}  // namespace millrace::cli
