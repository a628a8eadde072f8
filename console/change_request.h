// The changes that a page may ask for. Pure.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "console/call.h"
#include "console/kafka_client.h"
#include "console/settings.h"

namespace millrace::console {

// The fields of all kinds of changes. Absent numbers are kUnknown.
struct ChangeRequest {
    bool applies = false;  // false for a preview
    std::string topic;
    std::string group;
    std::string name;
    std::string to;
    std::string confirm;    // the name that was typed to confirm a deletion
    std::string topic_id;   // that the preview of a deletion has shown
    std::string subject;    // of a record's value, if it is not TOPIC-value
    std::string message;    // of that subject's Protobuf file, if it is not the first
    bool is_plain = false;  // the record is sent as text, whatever schemas its topic has
    std::int64_t broker = kUnknown;
    std::int64_t partition = kUnknown;
    std::int64_t partitions = kUnknown;
    std::int64_t replication = kUnknown;
    std::int64_t at = kUnknown;
    std::optional<std::string> key;
    std::optional<std::string> value;
    std::vector<std::pair<std::string, std::optional<std::string>>> headers;
    std::vector<std::pair<std::string, std::string>> settings;
    std::vector<std::int64_t> offsets;  // that the preview of a reset has shown, in its order
    // For a record that was encoded: what was typed, and the producer's properties that do the same.
    std::shared_ptr<const ChangeRequest> typed;
    std::map<std::string, std::string> properties;
    std::string encoding;  // as sentences

    SettingsOwner owner() const;
    const char* tense() const { return applies ? "was" : "will be"; }
};

// The fields that each kind of change reads besides "apply".
inline constexpr std::string_view kRecordFields =
    "topic partition key value headers subject message plain";
inline constexpr std::string_view kTopicFields = "name partitions replication settings";
inline constexpr std::string_view kSettingFields = "topic group broker name value";
inline constexpr std::string_view kResetFields = "group topic partition to at offsets";
inline constexpr std::string_view kTopicDeletionFields = "topic topic_id confirm";
inline constexpr std::string_view kGroupDeletionFields = "group confirm";
inline constexpr std::string_view kOffsetsDeletionFields = "group topic partition confirm";

// Errors: those of read_json, and invalid_argument for a field that is unknown, has a wrong type,
// or has a value although it is not among `fields`.
Result<ChangeRequest> parse_change(std::string_view body, std::string_view fields);

// The new offset of each partition. Previewed offsets are kept, or refused if they no longer fit.
std::expected<std::vector<std::int64_t>, Trouble> reset_targets(const ChangeRequest& change,
                                                                const std::vector<Extent>& extents);

}  // namespace millrace::console
