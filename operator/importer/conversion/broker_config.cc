#include "operator/importer/conversion/broker_config.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/text.h"

namespace millrace::kube_operator::conversion {

bool names_plug_in(std::string_view key, std::string_view value) {
    return (key.ends_with(".policy.class.name") || key == "principal.builder.class" ||
            (key.starts_with("config.providers.") && key.ends_with(".class"))) &&
           !value.empty() && !value.starts_with("org.apache.kafka.");
}

void screen_broker_config(nlohmann::json& spec, std::string_view prefix,
                          std::vector<Loss>& losses) {
    constexpr std::string_view kTiered = "remote.log.storage.system.enable";
    const auto config = spec.find("config");
    if (config == spec.end() || !config->is_object()) {
        return;
    }
    for (const auto& setting : config->items()) {
        const std::string& key = setting.key();
        const std::string value =
            setting.value().is_string() ? setting.value().get<std::string>() : "";
        const auto lose = [&](LossKind kind, std::string_view what) {
            losses.push_back({kind, fmt::format("{}{}: {}", prefix, key, what)});
        };
        if (key == kTiered && lower_case(trim_text(value)) != "false") {
            lose(LossKind::tiered_storage, kTieredStorageLoss);
        } else if (names_plug_in(key, value)) {
            lose(key == "principal.builder.class" ? LossKind::authentication : LossKind::settings,
                 "brokers cannot load Java plug-ins, and do not start until you remove this "
                 "setting from the result");
        } else if (value.contains("${")) {
            lose(LossKind::settings,
                 "its value comes from a config provider, which the import cannot read; write the "
                 "value itself, or give the new pods the same variable or file");
        }
    }
    config->erase(kTiered);
}

}  // namespace millrace::kube_operator::conversion
