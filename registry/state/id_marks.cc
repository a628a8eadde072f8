#include "registry/state/id_marks.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "lib/base/collections.h"

namespace millrace::registry {
namespace {

std::string deleted_subject(std::string_view context, std::int32_t id) {
    return std::string(kDeletedSubject).append(context) + ":" + std::to_string(id);
}

std::string fingerprint_of(const Content& of) {
    const Content schema{.text = of.type + of.text, .references = of.references};
    return ObjectText().text("fingerprint", guid_text(schema.digest())).close();
}

}  // namespace

void IdMarks::take_id(std::string_view context, std::int32_t id) {
    Mark& mark = mark_of(context);
    mark.highest = std::max(mark.highest, id);
}

void IdMarks::take_mark(std::string_view context, std::int32_t highest) {
    take_id(context, highest);
    mark_of(context).stored = highest;
}

void IdMarks::take_deleted(std::string_view context, std::int32_t id, const Content& content) {
    const std::string subject = deleted_subject(context, id);
    const std::string fingerprint = fingerprint_of(content);
    if (std::exchange(x_fingerprints[subject], fingerprint) != fingerprint) {
        x_unstored_fingerprints.insert(subject);
    }
}

void IdMarks::take_fingerprint(const std::string& subject, std::string_view fingerprint) {
    x_fingerprints[subject] = fingerprint;
    x_unstored_fingerprints.erase(subject);
}

bool IdMarks::had_other_schema(std::string_view context, std::int32_t id,
                               const Content& content) const {
    const auto found = x_fingerprints.find(deleted_subject(context, id));
    return found != x_fingerprints.end() && found->second != fingerprint_of(content);
}

void IdMarks::take_epoch(std::int32_t epoch) {
    if (epoch < 0) {
        return;
    }
    if (const std::int64_t jump = std::int64_t{epoch} - x_epoch; jump >= kEpochJump) {
        std::int64_t skipped = jump * kIdsPerEpoch;
        // A cut-over leads to the next million. Counted in full, 22 of them would use up all ids.
        // Each mirror of a log skips another number, so that they do not go on with the same ids.
        constexpr std::int64_t kCutOverStep = 1'000'000;
        if (const auto cut_overs = (epoch / kCutOverStep) - (x_epoch / kCutOverStep)) {
            const std::int64_t epochs = (cut_overs * 5 * kEpochJump) + (epoch % kCutOverStep);
            skipped =
                std::min(skipped, (epochs * kIdsPerEpoch) - (x_site % (kEpochJump * kIdsPerEpoch)));
        }
        const std::int32_t floor = mark_of("*").highest;
        for (auto& [context, mark] : x_marks) {
            mark.highest = static_cast<std::int32_t>(
                std::min<std::int64_t>(std::max(mark.highest, floor) + skipped, INT32_MAX));
        }
    }
    x_epoch = epoch;
}

void IdMarks::remember(std::string_view context, std::int32_t id) {
    mark_of(context).remembered = std::max(mark_of(context).remembered, id);
}

HighestIds IdMarks::highest() const {
    HighestIds ids;
    for (const auto& [context, mark] : x_marks) {
        ids[context] = std::max(mark.highest, mark.remembered);
    }
    return ids;
}

IdMarks IdMarks::for_reload(std::uint32_t site) const {
    IdMarks marks;
    marks.x_site = site;
    for (const auto& [context, id] : highest()) {
        marks.remember(context, id);
    }
    return marks;
}

std::optional<std::int32_t> IdMarks::next(std::string_view context) const {
    const Mark own = value_or(x_marks, context, {});
    const Mark& floor = x_marks.at("*");
    const auto highest = std::max({own.highest, own.remembered, floor.highest, floor.remembered});
    return highest == INT32_MAX ? std::nullopt : std::optional(highest + 1);
}

std::vector<Record> IdMarks::unstored() const {
    std::vector<Record> records;
    for (const auto& [context, mark] : x_marks) {
        if (const auto highest = std::max(mark.highest, mark.remembered); highest > mark.stored) {
            records.push_back(mark_record(context, highest));
        }
    }
    for (const auto& subject : x_unstored_fingerprints | std::views::take(kMarksAloneMax)) {
        records.push_back({Key{KeyType::noop, subject}.to_string(), x_fingerprints.at(subject)});
    }
    return records;
}

}  // namespace millrace::registry
