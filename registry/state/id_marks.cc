#include "registry/state/id_marks.h"

#include <algorithm>

namespace millrace::registry {

IdMarks::Mark& IdMarks::mark_of(std::string_view context) {
    const auto found = x_marks.find(context);
    return found != x_marks.end() ? found->second : x_marks[std::string(context)];
}

void IdMarks::take_id(std::string_view context, std::int32_t id) {
    Mark& mark = mark_of(context);
    mark.highest = std::max(mark.highest, id);
}

void IdMarks::take_mark(std::string_view context, std::int32_t highest) {
    take_id(context, highest);
    mark_of(context).stored = highest;
}

void IdMarks::take_epoch(std::int32_t epoch) {
    if (epoch < 0) {
        return;
    }
    if (std::int64_t jump = std::int64_t{epoch} - x_epoch; jump >= kEpochJump) {
        // A cut-over leads to the next million. Counted in full, 22 of them would use up all ids.
        constexpr std::int64_t kCutOverStep = 1'000'000;
        if (const auto cut_overs = (epoch / kCutOverStep) - (x_epoch / kCutOverStep)) {
            jump = std::min(jump, (cut_overs * 5 * kEpochJump) + (epoch % kCutOverStep));
        }
        const std::int32_t floor = mark_of("*").highest;
        for (auto& [context, mark] : x_marks) {
            mark.highest = static_cast<std::int32_t>(std::min<std::int64_t>(
                std::max(mark.highest, floor) + (jump * kIdsPerEpoch), INT32_MAX));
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

IdMarks IdMarks::for_reload() const {
    IdMarks marks;
    for (const auto& [context, id] : highest()) {
        marks.remember(context, id);
    }
    return marks;
}

std::optional<std::int32_t> IdMarks::next(std::string_view context) const {
    std::int32_t highest = 0;
    for (const std::string_view name : {context, std::string_view("*")}) {
        if (const auto found = x_marks.find(name); found != x_marks.end()) {
            highest = std::max({highest, found->second.highest, found->second.remembered});
        }
    }
    return highest == INT32_MAX ? std::nullopt : std::optional(highest + 1);
}

std::vector<Record> IdMarks::unstored() const {
    std::vector<Record> records;
    for (const auto& [context, mark] : x_marks) {
        if (const auto highest = std::max(mark.highest, mark.remembered); highest > mark.stored) {
            records.push_back(mark_record(context, highest));
        }
    }
    return records;
}

}  // namespace millrace::registry
