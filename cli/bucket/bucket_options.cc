#include "cli/bucket/bucket_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/frame/input_file.h"
#include "lib/base/unicode.h"
#include "lib/java/config_providers.h"
#include "lib/object_store/directory_store.h"
#include "lib/object_store/s3_store.h"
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

// The file, and then the options.
Result<std::vector<ConfigSource>> read_layers(const Options& options) {
    std::vector<ConfigSource> layers;
    if (const auto path = options.text("config")) {
        auto entries = TRY(parse_input_file(*path, parse_properties));
        // The providers of other settings may need files that only the broker's machine has.
        std::erase_if(entries, [](const Property& entry) {
            return !entry.key.starts_with(kSettingPrefix) &&
                   !entry.key.starts_with("config.providers");
        });
        layers.push_back({.name = *path, .entries = std::move(entries)});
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

Result<object_store::Configuration> configuration_of(const std::vector<ConfigSource>& layers) {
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
    auto configuration = object_store::read_configuration([&values](std::string_view name) {
        const auto found = values.find(name);
        return found == values.end() ? std::nullopt : std::optional(found->second);
    });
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

Result<std::unique_ptr<object_store::Store>> open_bucket(
    const runtime::Runtime& runtime, const object_store::Configuration& configuration) {
    if (const auto* const s3 = std::get_if<object_store::S3Configuration>(&configuration)) {
        return TRY(object_store::open_s3_store(runtime, *s3));
    }
    return object_store::open_directory_store(
        runtime, std::get<object_store::DirectoryConfiguration>(configuration));
}

}  // namespace millrace::cli
