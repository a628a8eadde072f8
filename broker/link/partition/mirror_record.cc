#include "broker/link/partition/mirror_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "lib/base/collections.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"

namespace millrace::broker::mirror {
namespace {

using nlohmann::json;

constexpr std::int64_t kMirrorVersion = 1;
constexpr std::int64_t kFloorMax = INT32_MAX - 1'000'000;
constexpr std::int64_t kNumberMax = INT64_MAX - 1;
constexpr std::array<std::string_view, 6> kPhaseNames{"mirroring", "rewinding", "draining",
                                                      "stopping",  "sealing",   "promoted"};

Result<std::int64_t> number_of(const json& value, std::string_view name, std::int64_t least,
                               std::int64_t most) {
    const bool fits = value.is_number_integer() &&
                      (!value.is_number_unsigned() || value.get<std::uint64_t>() <= INT64_MAX);
    if (!fits || value.get<std::int64_t>() < least || value.get<std::int64_t>() > most) {
        return fail(Errc::malformed,
                    fmt::format("{} is not a number from {} to {}", name, least, most));
    }
    return value.get<std::int64_t>();
}

// Each partition is a list of numbers that begins with its index, which keeps large topics small.
using Row = std::vector<std::int64_t>;

Result<std::map<std::int32_t, Row>> rows_of(const json& record, const char* name,
                                            std::size_t size_min) {
    std::map<std::int32_t, Row> rows;
    for (const json& list : value_at(record, {name})) {
        if (!list.is_array() || list.size() <= size_min) {
            return fail(Errc::malformed, fmt::format("an entry of {} is too short", name));
        }
        Row& row = rows[static_cast<std::int32_t>(TRY(number_of(list[0], name, 0, INT32_MAX)))];
        for (std::size_t i = 1; i < list.size(); ++i) {
            row.push_back(TRY(number_of(list[i], name, -1, kNumberMax)));
        }
    }
    return rows;
}

std::int32_t to_epoch(std::int64_t number) {
    return static_cast<std::int32_t>(std::min<std::int64_t>(number, INT32_MAX));
}

Result<std::map<std::int32_t, Rewind>> rewinds_of(const json& record, const char* name) {
    std::map<std::int32_t, Rewind> rewinds;
    for (const auto& [index, row] : TRY(rows_of(record, name, 3))) {
        if (row[0] < 0) {
            return fail(Errc::malformed, "a rewind has no offset");
        }
        rewinds[index] = {row[0], to_epoch(row[1]), row[2] == 1};
    }
    return rewinds;
}

void add_rewinds(json& record, const char* name, const std::map<std::int32_t, Rewind>& rewinds) {
    for (const auto& [index, rewind] : rewinds) {
        record[name].push_back(Row{index, rewind.offset, rewind.epoch, rewind.restarts ? 1 : 0});
    }
}

Status read_partitions(const json& stored, MirrorRecord& record) {
    for (const auto& [index, row] : TRY(rows_of(stored, "stops", 3))) {
        if (row[0] < 1 || row[0] > std::to_underlying(StopCause::own_records)) {
            return fail(Errc::malformed, "a stop has an unknown cause");
        }
        record.stops[index] = {static_cast<StopCause>(row[0]), row[1], row[2]};
    }
    record.rewinds = TRY(rewinds_of(stored, "rewinds"));
    record.past_cuts = TRY(rewinds_of(stored, "past_cuts"));
    for (const auto& [index, row] : TRY(rows_of(stored, "truncations", 2))) {
        record.truncations[index] = {row[0], to_epoch(row[1])};
    }
    record.unconfirmed_cuts = key_set(TRY(rows_of(stored, "unconfirmed_cuts", 0)));
    record.released = key_set(TRY(rows_of(stored, "released", 0)));
    for (const json& epoch : value_at(stored, {"group_epochs"})) {
        record.group_epochs.push_back(to_epoch(TRY(number_of(epoch, "an epoch", -1, INT32_MAX))));
    }
    for (const auto& [index, row] : TRY(rows_of(stored, "cut_overs", 4))) {
        CutOver& cut = record.cut_overs[index] = {row[0], to_epoch(row[1]), row[2], row[3]};
        for (std::size_t i = 4; i + 1 < row.size(); i += 2) {
            cut.aborted.push_back({row[i], row[i + 1]});
        }
    }
    return {};
}

}  // namespace

bool MirrorRecord::has_own_records() const {
    return std::ranges::any_of(
        stops, [](const auto& stop) { return stop.second.cause == StopCause::own_records; });
}

log::MirrorRole MirrorRecord::role() const {
    // Producers and the markers of their transactions wait for the failover, and are not dropped.
    if (phase == Phase::mirroring && has_own_records()) {
        return log::MirrorRole::promoting;
    }
    return phase == Phase::mirroring   ? log::MirrorRole::read_only
           : phase == Phase::rewinding ? log::MirrorRole::closed
           : phase == Phase::promoted  ? log::MirrorRole::none
                                       : log::MirrorRole::promoting;
}

std::string encode(const MirrorRecord& record) {
    json stored;
    stored["version"] = kMirrorVersion;
    stored["link"] = record.link;
    stored["source_topic_id"] = record.source_topic_id.to_string();
    stored["revision"] = record.revision;
    stored["phase"] = kPhaseNames.at(std::to_underlying(record.phase));
    stored["epoch_floor"] = record.epoch_floor;
    stored["resumes"] = record.resumes;
    stored["accepts_gaps"] = record.accepts_gaps;
    stored["skips_lost"] = record.skips_lost;
    stored["behind_since"] = record.behind_since;
    stored["is_rewound"] = record.is_rewound;
    stored["has_begun"] = record.has_begun;
    stored["is_failover"] = record.is_failover;
    stored["owes_limits"] = record.owes_limits;
    stored["aborted_count"] = record.aborted_count;
    stored["promoted_at"] = record.promoted_at;
    for (const auto& [index, stop] : record.stops) {
        stored["stops"].push_back(Row{index, std::to_underlying(stop.cause), stop.first, stop.end});
    }
    add_rewinds(stored, "rewinds", record.rewinds);
    add_rewinds(stored, "past_cuts", record.past_cuts);
    for (const auto& [index, truncation] : record.truncations) {
        stored["truncations"].push_back(Row{index, truncation.offset, truncation.next_epoch});
    }
    for (const std::int32_t index : record.unconfirmed_cuts) {
        stored["unconfirmed_cuts"].push_back(Row{index});
    }
    for (const std::int32_t index : record.released) {
        stored["released"].push_back(Row{index});
    }
    for (const std::int32_t epoch : record.group_epochs) {
        stored["group_epochs"].push_back(epoch);
    }
    for (const auto& [index, cut] : record.cut_overs) {
        Row row{index, cut.offset, cut.epoch, cut.source_end, cut.source_age_ms};
        for (const OpenTransaction& aborted : cut.aborted) {
            row.insert(row.end(), {aborted.producer_id, aborted.first_offset});
        }
        stored["cut_overs"].push_back(row);
    }
    return stored.dump(-1, ' ', false, json::error_handler_t::replace);
}

Result<MirrorRecord> decode_mirror(std::string_view text) {
    const json stored = TRY(read_json(text));
    const auto number = [&](const char* name, std::int64_t least, std::int64_t most) {
        return number_of(value_at(stored, {name}), name, least, most);
    };
    const auto word = [&](const char* name) {
        const json& value = value_at(stored, {name});
        return value.is_string() ? value.get<std::string>() : std::string();
    };
    if (const std::int64_t version = TRY(number("version", 1, kNumberMax));
        version > kMirrorVersion) {
        return fail(Errc::unsupported,
                    fmt::format("this release does not support version {}", version));
    }
    const auto* const phase = std::ranges::find(kPhaseNames, word("phase"));
    if (phase == kPhaseNames.end() || word("link").empty()) {
        return fail(Errc::malformed, "the phase or the link is missing");
    }
    MirrorRecord record{.link = word("link")};
    record.source_topic_id = TRY(kafka::Uuid::parse(word("source_topic_id")));
    record.revision = TRY(number("revision", 0, kNumberMax));
    record.phase = static_cast<Phase>(phase - kPhaseNames.begin());
    record.epoch_floor = to_epoch(TRY(number("epoch_floor", 0, kFloorMax)));
    record.resumes = TRY(number("resumes", 0, kNumberMax));
    record.accepts_gaps = value_at(stored, {"accepts_gaps"}) == true;
    record.skips_lost = value_at(stored, {"skips_lost"}) == true;
    record.behind_since = TRY(number("behind_since", -1, kNumberMax));
    record.is_rewound = value_at(stored, {"is_rewound"}) == true;
    record.has_begun = value_at(stored, {"has_begun"}) == true;
    record.is_failover = value_at(stored, {"is_failover"}) == true;
    record.owes_limits = value_at(stored, {"owes_limits"}) == true;
    record.aborted_count = static_cast<std::int32_t>(TRY(number("aborted_count", 0, INT32_MAX)));
    record.promoted_at = TRY(number("promoted_at", -1, kNumberMax));
    TRY(read_partitions(stored, record));
    return record;
}

}  // namespace millrace::broker::mirror
