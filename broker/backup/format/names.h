// The names of a backup's objects.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <string_view>

#include "broker/tier/format/layout.h"
#include "lib/kafka/backup.h"

namespace millrace::broker::archive {

// A listing tells all this about a cut.
struct CutName {
    std::int64_t number = -1;
    std::int64_t time_ms = -1;
    bool is_whole = false;
    bool is_full = false;  // it does not build on another cut
    std::uint64_t nonce = 0;

    auto operator<=>(const CutName&) const = default;
    std::string to_string() const;
    static std::optional<CutName> parse(std::string_view text);
    bucket::Stamp stamp() const { return {0, number, nonce}; }
    kafka::BackupCut summary() const { return {number, time_ms, is_whole}; }
    // Such as "cut 17 of 2026-01-31T12:34:56.789Z".
    std::string describe() const;
};

// Of a pack, an object of one topic, or the metadata.
struct ObjectId {
    std::int64_t birth = 0;
    std::int64_t nonce = 0;

    auto operator<=>(const ObjectId&) const = default;
    std::string to_string() const;
    static std::optional<ObjectId> parse(std::string_view text);
    bucket::Stamp stamp() const { return {0, birth, static_cast<std::uint64_t>(nonce)}; }
};

// Keeps a cut from being collected.
struct Pin {
    CutName cut;
    bool is_for_tiered = false;  // it keeps only what tiered storage has uploaded
    std::string owner = {};      // a cluster id as in keys, and for one topic a dot and its id

    std::string to_string() const;
    static std::optional<Pin> parse(std::string_view text);
};

// The numbers from which a restored cluster has begun.
struct RestoreNote {
    std::int32_t epoch_floor = 0;
    std::int64_t first_producer_id = 0;

    std::string key() const;
    static std::optional<RestoreNote> parse(std::string_view text);
};

inline constexpr std::string_view kMarkersPrefix = "backups/";
inline constexpr std::string_view kNotesPrefix = "restores/";

// With its milliseconds, so that it selects the same cut when it is given as a time.
std::string exact_time(std::int64_t time_ms);
// Such as "1 topic" or "2 topics".
std::string counted(std::size_t count, std::string_view noun);

// What follows the last slash.
std::string_view last_part(std::string_view key);

// The keys of one cluster's backup. Without an argument a function returns the prefix of that kind.
class Keys {
 public:
    explicit Keys(std::string_view cluster_id);

    const std::string& marker() const { return x_marker; }
    std::string cuts() const { return x_prefix + "cuts/"; }
    // A hundred cuts share a prefix, so that the latest ones can be listed alone.
    std::string cuts_near(std::int64_t number) const;
    std::string cut(const CutName& name) const { return cuts_near(name.number) + name.to_string(); }
    std::string packs() const { return x_prefix + "packs/"; }
    std::string topics() const { return x_prefix + "topics/"; }
    std::string topic(const kafka::Uuid& id) const { return topics() + id.to_string() + "/"; }
    std::string records(const kafka::Uuid& topic_id, const ObjectId& id, bool is_shared) const {
        return (is_shared ? packs() : topic(topic_id)) + id.to_string();
    }
    std::string metadata() const { return x_prefix + "metadata/"; }
    std::string pins() const { return x_prefix + "pins/"; }
    // The highest name here is the Window.
    std::string condemned() const { return x_prefix + "condemned/"; }
    std::string purged() const { return x_prefix + "purged/"; }
    std::string current() const { return x_prefix + "current"; }
    // Of all objects but the marker.
    const std::string& prefix() const { return x_prefix; }

 private:
    std::string x_marker;
    std::string x_prefix;
};

}  // namespace millrace::broker::archive
