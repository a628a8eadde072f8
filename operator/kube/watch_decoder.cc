#include "operator/kube/watch_decoder.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"

namespace millrace::kube_operator::kube {
namespace {

constexpr int kGone = 410;

Error watch_error(const nlohmann::json& status) {
    const std::string message = text_at(status, {"message"});
    const bool gone = number_at(status, {"code"}) == kGone ||
                      text_at(status, {"reason"}) == "Expired" ||
                      text_at(status, {"reason"}) == "Gone";
    return {gone ? Errc::not_found : Errc::busy,
            message.empty() ? "the server ended the watch" : message};
}

}  // namespace

Result<WatchEvent> decode_watch_line(std::string_view line) {
    nlohmann::json event = TRY(parse_json(line));
    const std::string type = text_at(event, {"type"});
    if (!value_at(event, {"object"}).is_object()) {
        return fail(Errc::malformed, "a watch event without an object");
    }
    nlohmann::json object = std::move(event["object"]);
    if (type == "ERROR") {
        return fail(watch_error(object));
    }
    // In the order of WatchEventKind.
    constexpr std::array<std::string_view, 4> kTypes{"ADDED", "MODIFIED", "DELETED", "BOOKMARK"};
    static_assert(kTypes.size() == static_cast<std::size_t>(WatchEventKind::bookmark) + 1);
    const auto found = std::ranges::find(kTypes, type);
    if (found == kTypes.end()) {
        return fail(Errc::malformed, fmt::format("unknown type of watch event '{}'", type));
    }
    if (text_at(object, {"metadata", "resourceVersion"}).empty()) {
        return fail(Errc::malformed, "a watch event without a resource version");
    }
    object["metadata"].erase("managedFields");  // saves the informer a copy
    return WatchEvent{static_cast<WatchEventKind>(found - kTypes.begin()),
                      std::make_shared<const nlohmann::json>(std::move(object))};
}

}  // namespace millrace::kube_operator::kube
