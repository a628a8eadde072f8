#include "cli/kafka/admin/partition_json.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/json.h"
#include "lib/base/saved_text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {

Result<Json> read_json_object(std::string_view bytes) {
    const Result<std::string> text = decode_saved_text(bytes);
    Result<Json> value = text ? read_json(*text) : fail(text.error());
    if (!value || !value->is_object()) {
        // The first sentence is that of Kafka's tools.
        return invalid("The input string is not a valid JSON: {}",
                       value ? "the file must hold one object, {...}" : value.error().message);
    }
    return value;
}

Status check_json_version(const Json& object) {
    const auto version = object.find("version");
    if (version != object.end() && *version != 1) {
        return invalid("Not supported version field value {}", json_excerpt(*version));
    }
    return {};
}

std::optional<std::int64_t> int64_of(const Json& value) {
    const bool fits = value.is_number_unsigned()
                          ? std::in_range<std::int64_t>(value.get<std::uint64_t>())
                          : value.is_number_integer();
    return fits ? std::optional(value.get<std::int64_t>()) : std::nullopt;
}

std::optional<std::int32_t> int32_of(const Json& value) {
    const std::optional<std::int64_t> number = int64_of(value);
    return number && std::in_range<std::int32_t>(*number)
               ? std::optional(static_cast<std::int32_t>(*number))
               : std::nullopt;
}

std::optional<kafka::TopicPartition> partition_of(const Json& entry) {
    const auto topic = entry.find("topic");
    const auto partition = entry.find("partition");
    const auto number = partition == entry.end() ? std::nullopt : int32_of(*partition);
    if (topic == entry.end() || !topic->is_string() || !number) {
        return std::nullopt;
    }
    return kafka::TopicPartition{topic->get<std::string>(), kafka::PartitionId(*number)};
}

std::string json_excerpt(const Json& value) {
    return unicode::excerpt(value.dump(-1, ' ', false, Json::error_handler_t::replace));
}

}  // namespace millrace::cli
