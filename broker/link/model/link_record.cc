#include "broker/link/model/link_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "lib/base/collections.h"
#include "lib/base/json.h"

namespace millrace::broker::link {
namespace {

using nlohmann::json;

constexpr std::int64_t kLinksVersion = 1;
constexpr const char* kTrusted = "ssl.truststore.certificates";
constexpr const char* kTrustedAs = "ssl.truststore.of.link";
constexpr std::array<std::string_view, 4> kLinkPhaseNames{"open", "promoting", "promoted",
                                                          "failed_over"};

Bytes versioned(const char* name, json content) {
    json stored;
    stored["version"] = kLinksVersion;
    stored[name] = std::move(content);
    return to_bytes(stored.dump(-1, ' ', false, json::error_handler_t::replace));
}

Result<json> content_of(BytesView bytes, const char* name) {
    json stored = TRY(read_json(as_text(bytes)));
    if (!stored.is_object() || !stored["version"].is_number_unsigned()) {
        return fail(Errc::malformed, "the version is missing");
    }
    if (stored["version"] != kLinksVersion) {
        return fail(Errc::unsupported, "this release does not support the version of the znode");
    }
    return std::move(stored[name]);
}

Result<std::vector<std::string>> strings_of(const json& list) {
    if (!list.is_array() || !std::all_of(list.begin(), list.end(), std::mem_fn(&json::is_string))) {
        return fail(Errc::malformed, "a list of strings is missing");
    }
    return list.get<std::vector<std::string>>();
}

Result<LinkRecord> link_of(json& stored) {
    if (!stored.is_object() || !stored["settings"].is_object() || !stored["phase"].is_string()) {
        return fail(Errc::malformed, "the settings or the phase of a link are missing");
    }
    LinkRecord link{.upstream = TRY(strings_of(stored["upstream"]))};
    link.is_paused = stored["is_paused"] == true;
    if (stored.contains("detached")) {
        link.detached = to_set<std::string>(TRY(strings_of(stored["detached"])));
    }
    const auto* const phase =
        std::ranges::find(kLinkPhaseNames, stored["phase"].get<std::string>());
    if (link.upstream.empty() || phase == kLinkPhaseNames.end()) {
        return fail(Errc::malformed, "a link has no source or an unknown phase");
    }
    link.phase = static_cast<LinkPhase>(phase - kLinkPhaseNames.begin());
    for (const auto& [name, value] : stored["settings"].items()) {
        if (!value.is_string()) {
            return fail(Errc::malformed, "a setting of a link is not a string");
        }
        link.settings[name] = value.get<std::string>();
    }
    return link;
}

}  // namespace

// A large trust store is stored once. Further links name the first one that has it.
Bytes encode(const LinkRecords& links) {
    json all = json::object();
    std::map<std::string_view, std::string> holders;
    for (const auto& [name, link] : links) {
        json& stored = all[name];
        stored["settings"] = json::object();
        for (const auto& [key, value] : link.settings) {
            const bool is_repeated =
                key == kTrusted && value.size() > INT16_MAX && !holders.emplace(value, name).second;
            stored["settings"][is_repeated ? kTrustedAs : key] =
                is_repeated ? holders[value] : value;
        }
        stored["upstream"] = link.upstream;
        stored["detached"] = link.detached;
        stored["is_paused"] = link.is_paused;
        stored["phase"] = kLinkPhaseNames.at(std::to_underlying(link.phase));
    }
    return versioned("links", std::move(all));
}

Result<LinkRecords> decode_links(BytesView bytes) {
    json all = TRY(content_of(bytes, "links"));
    if (!all.is_object()) {
        return fail(Errc::malformed, "the links are missing");
    }
    LinkRecords links;
    for (const auto& [name, stored] : all.items()) {
        TRY(check_link_name(name));
        SettingMap& settings = (links[name] = TRY(link_of(stored))).settings;
        const LinkRecord* holder = find_value(links, value_or(settings, kTrustedAs, ""));
        if (holder != nullptr && holder->settings.contains(kTrusted)) {
            settings[kTrusted] = holder->settings.at(kTrusted);
            settings.erase(kTrustedAs);
        }
    }
    return links;
}

Bytes encode(const Made& made) {
    return versioned("made", made);
}

Result<Made> decode_made(BytesView bytes) {
    return to_set<std::string>(TRY(strings_of(TRY(content_of(bytes, "made")))));
}

}  // namespace millrace::broker::link
