// The records of the topic _schemas. Compaction compares the bytes of keys, so their form is fixed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "registry/state/content.h"

namespace millrace::registry {

struct Record {
    std::string key;
    std::optional<std::string> value;  // absent: a tombstone

    bool operator==(const Record&) const = default;
};

enum class KeyType : std::uint8_t {
    schema,
    config,
    mode,
    delete_subject,
    clear_subject,
    context,
    noop,
    other,
};

struct Key {
    KeyType type = KeyType::other;
    std::string subject;  // empty: global
    std::int32_t version = 0;

    // Errors: malformed, too_large.
    static Result<Key> read(std::string_view text);
    // The types context and other are never written.
    std::string to_string() const;
};

struct SchemaValue {
    std::int32_t id = 0;
    bool is_deleted = false;
    Content content;
    std::optional<Guid> guid;  // if the record names one
    std::string others;        // an object with the members that are only kept, or empty

    // Errors: malformed, too_large.
    static Result<SchemaValue> read(std::string_view text);
    // The id in a value that cannot be read, or 0.
    static std::int32_t scan_for_id(std::string_view text);
};

Record schema_record(const std::string& subject, std::int32_t version, const SchemaValue& value);

// The highest id of a context is stored in a NOOP record, which other registries skip. Its key has
// this subject, followed by the context.
inline constexpr std::string_view kMarkSubject = "millrace-highest-id:";
Record mark_record(std::string_view context, std::int32_t highest);
// Such a record also keeps the fingerprint of a deleted schema. The context and the id follow.
inline constexpr std::string_view kDeletedSubject = "millrace-deleted-id:";

}  // namespace millrace::registry
