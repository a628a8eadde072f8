// Which ids may have been given out, in each context. Decision 0017 has the reasons.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "registry/state/records.h"

namespace millrace::registry {

// A restore and the cut-over of a link raise the leader epoch by at least so much.
inline constexpr std::int64_t kEpochJump = 10'000;
// So many ids are skipped for each epoch of such a jump.
inline constexpr std::int64_t kIdsPerEpoch = 100;
// Even with the longest names, so many marks fit into a batch.
inline constexpr std::size_t kMarksAloneMax = 200;

using HighestIds = std::map<std::string, std::int32_t>;  // by context

class IdMarks {
 public:
    // A record has this id, whether or not it takes effect.
    void take_id(std::string_view context, std::int32_t id);
    void take_mark(std::string_view context, std::int32_t highest);
    // Its mark is due from the soft deletion on, so it is in the log before any tombstone.
    void take_deleted(std::string_view context, std::int32_t id, const Content& content);
    void take_fingerprint(const std::string& subject, std::string_view fingerprint);
    // The id may have been given out, even if the log does not have it.
    void remember(std::string_view context, std::int32_t id);
    // The leader epoch of the next batch of records. A jump shows that records may be lost.
    void take_epoch(std::int32_t epoch);
    // Returns the marks for reading the log anew. They remember all ids that these have seen.
    // `site` is a random number that differs between the mirrors of a log, and survives a restore.
    IdMarks for_reload(std::uint32_t site) const;

    HighestIds highest() const;
    // Nothing if the context has used all ids.
    std::optional<std::int32_t> next(std::string_view context) const;
    bool had_other_schema(std::string_view context, std::int32_t id, const Content& content) const;
    // The next marks that the log lacks. All have to be written before any other record.
    std::vector<Record> unstored() const;

 private:
    struct Mark {
        std::int32_t highest = 0;
        std::int32_t stored = 0;
        std::int32_t remembered = 0;  // a jump that is read again must not be added to it
    };
    Mark& mark_of(std::string_view context) { return x_marks[std::string(context)]; }

    // The entry "*" is a floor for all contexts, including those that the log has lost.
    std::map<std::string, Mark, std::less<>> x_marks{{"*", Mark{}}};
    std::map<std::string, std::string> x_fingerprints;  // by the subject of their record
    std::set<std::string> x_unstored_fingerprints;
    std::int32_t x_epoch = 0;
    std::uint32_t x_site = 0;
};

}  // namespace millrace::registry
