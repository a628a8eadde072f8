#include "registry/state/json_text.h"

#include <fmt/format.h>

#include <utility>

#include "lib/base/text.h"
#include "registry/schema/value_text.h"
#include "registry/state/flat_object.h"

namespace millrace::registry {

Result<OrderedJson> read_object(std::string_view text) {
    if (text.size() > kObjectValuesMax && count_json_values(text) > kObjectValuesMax) {
        return fail(Errc::too_large, fmt::format("it has more than {} values", kObjectValuesMax));
    }
    if (auto flat = read_flat_object(text)) {
        return *std::move(flat);
    }
    OrderedJson value = TRY(read_ordered_json(text));
    if (!value.is_object()) {
        return fail(Errc::malformed, "it is not a JSON object");
    }
    return value;
}

const std::string* text_in(const OrderedJson& object, std::string_view key) {
    const OrderedJson* const member = object.find(key);
    return member != nullptr && member->is_string() ? &member->text : nullptr;
}

std::optional<std::int32_t> number_in(const OrderedJson& object, std::string_view key) {
    const OrderedJson* const member = object.find(key);
    return member != nullptr && member->kind == OrderedJson::Kind::integer
               ? parse_integer<std::int32_t>(member->text)
               : std::nullopt;
}

std::string json_in(const OrderedJson& object, std::string_view key, KeyOrder order) {
    std::string json;
    const OrderedJson* const member = object.find(key);
    if (member != nullptr && member->kind != OrderedJson::Kind::null) {
        append_json(json, *member, order);
    }
    return json;
}

}  // namespace millrace::registry
