#include "operator/importer/strimzi/storage.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "operator/api/shared_fields.h"
#include "operator/importer/conversion/sizes.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

std::vector<Source> volumes_of(const Source& storage) {
    if (storage["type"].take_text() == "jbod") {
        return storage["volumes"].items();
    }
    return storage.exists() ? std::vector{storage} : std::vector<Source>();
}

json import_volume(const Source& source) {
    json volume = json::object();
    source["id"].take_text();
    source["kraftMetadata"].take_text();
    const bool is_ephemeral = source["type"].text() == "ephemeral";
    if (const Source size = source[is_ephemeral ? "sizeLimit" : "size"]; !size.text().empty()) {
        volume["size"] = conversion::whole_size(size.take_text());
        if (volume["size"] != size.text()) {
            size.note(fmt::format("{} became {}", size.text(), volume["size"].get<std::string>()));
        }
    } else if (!is_ephemeral) {
        size.note("it is missing, so each claim gets 1Gi; set the size");
    }
    source[is_ephemeral ? "size" : "sizeLimit"].drop("Strimzi ignores it for this type of storage");
    if (source["class"].value().is_string() && source["class"].text().empty()) {
        source["class"].drop("claims get the default storage class; name a class to prevent that");
    }
    source["class"].move_to(volume, {"storageClass"});
    source["overrides"].drop("use a separate BrokerPool for each storage class");
    return volume;
}

void import_first_volume(const Source& source, json& spec) {
    const std::string type = source["type"].take_text();
    if (type != "ephemeral" && type != "persistent-claim") {
        source["type"].refuse("set it to ephemeral or persistent-claim");
    }
    spec["storage"] = import_volume(source);
    spec["storage"]["type"] = type == "ephemeral" ? "Ephemeral" : "PersistentClaim";
    source["deleteClaim"].move_to(spec, {"storage", "deleteClaim"});
    source["selector"].move_to(spec, {"claimTemplate", "selector", "matchLabels"});
    source["volumeAttributesClass"].move_to(spec, {"claimTemplate", "volumeAttributesClassName"});
}

// All claims of a broker share these settings, so a further volume cannot have its own.
void import_shared_settings(const Source& source, const Source& first, json& spec) {
    for (const char* field : {"selector", "volumeAttributesClass"}) {
        if (source[field].value() == first[field].value()) {
            json same;
            source[field].move_to(same, {});
        } else {
            source[field].drop("the setting of the first volume applies to all volumes");
            first[field].change("it applies to all volumes");
        }
    }
    if (first["class"].exists() && !source["class"].exists()) {
        source["class"].note("it is unset, so this volume gets the class of the first volume");
    }
    // A claim that Strimzi would keep is never deleted.
    if ((source["deleteClaim"].take_text() == "true") != (first["deleteClaim"].text() == "true")) {
        spec["storage"]["deleteClaim"] = false;
        source["deleteClaim"].note("it differs from the first volume, so all claims are kept");
    }
}

}  // namespace

void import_broker_storage(const Source& storage, json& spec) {
    std::vector<Source> volumes;
    const std::vector<Source> all = volumes_of(storage);
    const auto is_claim = [](const Source& one) {
        return one["type"].text() == "persistent-claim";
    };
    const bool has_claim = std::ranges::any_of(all, is_claim);
    for (const Source& source : all) {
        if (has_claim ? is_claim(source) : volumes.empty()) {
            volumes.push_back(source);
        } else {
            source.drop("a pool with several volumes needs persistent claims for all of them");
        }
    }
    if (volumes.empty()) {
        storage.note("it names no volume, so each broker gets a claim of 1Gi; set storage.size");
        return;
    }
    const Source& first = volumes.front();
    import_first_volume(first, spec);
    for (std::int64_t id = 1; id < std::ssize(volumes); ++id) {
        const Source& source = volumes[static_cast<std::size_t>(id)];
        if (id > api::kVolumesMax) {
            source.drop(fmt::format("a broker has at most {} volumes", api::kVolumesMax + 1));
        } else {
            json& volume = spec["volumes"].emplace_back(import_volume(source));
            volume["id"] = id;
            source["type"].take_text();
            if (source["id"].value() != id) {
                source["id"].change(fmt::format("became {}", id));
            }
            volume.emplace("size", "1Gi");
            import_shared_settings(source, first, spec);
        }
    }
}

void import_coordinator_storage(const Source& storage, json& spec) {
    const std::vector<Source> volumes = volumes_of(storage);
    const auto marked = std::ranges::find_if(
        volumes, [](const Source& one) { return one.value().contains("kraftMetadata"); });
    if (!volumes.empty()) {
        import_first_volume(marked == volumes.end() ? volumes.front() : *marked, spec);
    }
}

}  // namespace millrace::kube_operator::strimzi
