// The names of the objects in the bucket. No name is ever written twice.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/kafka/uuid.h"

namespace millrace::broker::bucket {

// Names one object of a partition, and orders it among the others.
struct Stamp {
    std::int32_t epoch = -1;  // the leader epoch of its writer
    std::int64_t number = 0;  // rises with each object of that writer
    std::uint64_t nonce = 0;

    auto operator<=>(const Stamp&) const = default;
    std::string to_string() const;
    static std::optional<Stamp> parse(std::string_view text);
};

enum class ObjectKind : std::uint8_t {
    manifest,
    page,
    segment,
    upload,  // says that a multipart upload of the segment with the same name was begun
};

struct ObjectName {
    ObjectKind kind = ObjectKind::manifest;
    Stamp stamp = {};
    std::int64_t base_offset = 0;  // of a segment or an upload

    auto operator<=>(const ObjectName&) const = default;
};

// A restored cluster reads the segments and pages whose stamps have lower epochs than this one below
// the prefix of the cluster that it was restored from.
struct Origin {
    std::int32_t below_epoch = 0;
    std::string cluster_id;
    bool operator==(const Origin&) const = default;
};
using Origins = std::vector<Origin>;  // the epochs ascend
// Null if the cluster has written the object itself.
const Origin* origin_of(const Origins& origins, const Stamp& stamp);

// A cluster id as it stands in keys.
std::string cluster_directory(std::string_view cluster_id);
// These prefixes end with a slash.
std::string cluster_prefix(std::string_view cluster_id);
std::string topics_prefix(std::string_view cluster_id);
std::string topic_prefix(std::string_view cluster_id, const kafka::Uuid& topic_id);
std::string partition_prefix(std::string_view cluster_id, const kafka::Uuid& topic_id,
                             std::int32_t partition);
std::string kind_prefix(const std::string& partition_prefix, ObjectKind kind);

std::string key_of(const std::string& partition_prefix, const ObjectName& name);
// Nothing for a key that no broker of this release has written.
std::optional<ObjectName> parse_key(const std::string& partition_prefix, std::string_view key);

}  // namespace millrace::broker::bucket
