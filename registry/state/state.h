// All that the records of _schemas say. It changes only by applying them, and parses no schema.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "registry/state/id_marks.h"
#include "registry/state/records.h"

namespace millrace::registry {

struct Version {
    std::int32_t number = 0;
    std::int32_t id = 0;
    bool is_deleted = false;
    ContentPtr content;
    std::string others;  // as in SchemaValue
};
using Versions = std::vector<Version>;  // ascending, and never empty

struct VersionName {
    std::string_view subject;  // points into the state
    std::int32_t number = 0;

    auto operator<=>(const VersionName&) const = default;
};

// An id, and the versions that have it.
struct Identified {
    std::string_view context;
    std::int32_t id = 0;
    ContentPtr content;
    std::vector<VersionName> uses;  // never empty
};

// Pointers and views into the state are valid until the next record is applied.
class State {
 public:
    template <class Value>
    using ByName = std::map<std::string, Value, std::less<>>;
    using Ids = std::map<std::int32_t, Identified>;

    State() = default;
    explicit State(IdMarks marks) : x_marks(std::move(marks)) {}
    State(State&&) = default;
    State& operator=(State&&) = default;
    ~State() = default;

    // An error says why the record has no effect. Errors: malformed, too_large, and conflict for
    // a record that gives a known id other content.
    Status apply(std::string_view key, std::optional<std::string_view> value);
    // A reader that ignores transactions sees an aborted record, so its id counts as used.
    void take_aborted(std::string_view key, std::optional<std::string_view> value);
    void take_epoch(std::int32_t epoch) { x_marks.take_epoch(epoch); }
    void remember_id(std::string_view context, std::int32_t id) { x_marks.remember(context, id); }

    const IdMarks& marks() const { return x_marks; }
    const ByName<Versions>& subjects() const { return x_subjects; }
    const ByName<Ids>& contexts() const { return x_contexts; }
    // These return null if there is none. They also return what is soft-deleted.
    const Versions* versions(std::string_view subject) const;
    const Version* version(std::string_view subject, std::int32_t number) const;
    const Identified* by_id(std::string_view context, std::int32_t id) const;
    const Identified* by_content(std::string_view context, const Content& content) const;
    std::vector<const Identified*> by_guid(const Guid& guid) const;
    // By subject, the highest version of a record that has had no effect.
    const ByName<std::int32_t>& ignored() const { return x_last_ignored; }
    // The versions that refer to this one directly.
    std::vector<VersionName> referrers(const std::string& subject, std::int32_t number) const;
    // The value of the CONFIG or MODE record of exactly this subject, or null.
    const OrderedJson* setting(KeyType type, std::string_view subject) const;

    // Tombstones for the key, in every spelling that the log has.
    void add_tombstones(const Key& key, std::vector<Record>& records) const;
    // Tombstones for the versions that CLEAR_SUBJECT has purged. Their records are still in the
    // log, and would come back once compaction drops the DELETE_SUBJECT record before it.
    void add_cleared(const std::string& subject, std::vector<Record>& records) const;

    // Aborts unless the indexes agree with the versions. It looks at everything.
    void check_invariants() const;

 private:
    // An array of char is compared byte by byte, and a view with memcmp.
    struct GuidOrder {
        bool operator()(const Guid& a, const Guid& b) const {
            return std::string_view(a.data(), a.size()) < std::string_view(b.data(), b.size());
        }
    };

    void note_spelling(const Key& key, std::string_view text, bool is_tombstone);
    Status apply_schema(const Key& key, std::optional<std::string_view> text);
    Status apply_other(const Key& key, std::optional<std::string_view> text);
    void add_version(const Key& key, SchemaValue value);
    void remove_version(const std::string& subject, std::int32_t number);
    void clear_deleted(const std::string& subject);

    ByName<Versions> x_subjects;
    ByName<Ids> x_contexts;
    // By the digest of the content, and also by the GUID that a record states, if that differs.
    std::multimap<Guid, const Identified*, GuidOrder> x_guids;
    std::map<std::pair<std::string, std::int32_t>, std::set<VersionName>> x_referrers;
    ByName<OrderedJson> x_configs;
    ByName<OrderedJson> x_modes;
    ByName<std::set<std::string>> x_foreign_keys;  // by our spelling of the key
    ByName<std::set<std::int32_t>> x_cleared;
    ByName<std::int32_t> x_last_ignored;
    IdMarks x_marks;
};

}  // namespace millrace::registry
