// What an id stands for: a schema's text, references, metadata and rules.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/state/json_text.h"

namespace millrace::registry {

inline constexpr std::string_view kAvroType = "AVRO";
inline constexpr std::string_view kJsonType = "JSON";
inline constexpr std::string_view kProtobufType = "PROTOBUF";

using Guid = std::array<char, 16>;

std::string guid_text(const Guid& guid);
std::optional<Guid> parse_guid(std::string_view text);

struct Reference {
    std::string name;
    std::string subject;
    std::int32_t version = 0;

    auto operator<=>(const Reference&) const = default;
};

struct Content {
    std::string type{kAvroType};
    std::string text;
    std::vector<Reference> references;
    // JSON with sorted keys, or empty. Clients interpret both.
    std::string metadata;
    std::string rules;

    bool operator==(const Content&) const = default;

    // Reads the members of a record or a request. Errors: malformed.
    static Result<Content> read(const OrderedJson& object);
    // Adds schemaType, references, metadata and ruleSet, unless they have their defaults.
    void describe(ObjectText& object) const;
    Guid digest() const;
};

// Content as the state holds it. Worker threads may read it while the state changes.
struct StoredContent : Content {
    Guid guid{};
    // The hash of its Schema::key. It is 0 until a request has needed it, so that a start parses no
    // schema. Only decisions use it.
    mutable std::uint32_t key_hash = 0;
};
using ContentPtr = std::shared_ptr<const StoredContent>;

}  // namespace millrace::registry
