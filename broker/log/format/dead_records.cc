#include "broker/log/format/dead_records.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "broker/log/format/batch_records.h"

namespace millrace::broker::log {

namespace {

constexpr std::int64_t kKeyOverheadBytes = 96;
constexpr std::int64_t kSuspectBytes = 24;

std::int64_t bytes_of_key(const std::string& key) {
    return kKeyOverheadBytes + std::ssize(key);
}

// Sorted. Empty without a batch.
Result<std::vector<std::int64_t>> offsets_in(const std::optional<WholeBatch>& batch) {
    std::vector<std::int64_t> offsets;
    if (batch) {
        TRY(visit_records(batch->header, batch->bytes, [&](const kafka::Record& record) {
            offsets.push_back(record.offset);
            return true;
        }));
    }
    std::ranges::sort(offsets);
    return offsets;
}

}  // namespace

bool RepairEdits::touch(std::int64_t first_offset, std::int64_t end_offset) const {
    const auto record = std::ranges::lower_bound(dead_records, first_offset);
    const auto has = [&](const std::set<std::int64_t>& batches) {
        return batches.lower_bound(first_offset) != batches.lower_bound(end_offset);
    };
    return (record != dead_records.end() && *record < end_offset) || has(dead_batches) ||
           has(committed_batches);
}

bool RepairEdits::is_dead(std::int64_t offset) const {
    return std::ranges::binary_search(dead_records, offset);
}

Status DeadRecords::pass(const WholeBatch& batch, Origin origin,
                         const std::optional<WholeBatch>& other) {
    const BatchHeader& header = batch.header;
    if (header.control()) {
        if (const auto marker = parse_marker(batch.bytes)) {
            end_transaction(header.producer_id, marker->commit, true);
        } else if (origin == Origin::taken) {
            pass_lost_offsets();  // compaction has emptied the marker
        } else if (other) {
            return pass_removed(*other);
        }
        return {};
    }
    Effects of_batch;
    Effects& effects = header.transactional() ? x_open[header.producer_id] : of_batch;
    if (origin == Origin::taken) {
        effects.taken_batches.push_back(header.base_offset);
    } else if (origin == Origin::compared && !other) {
        effects.unmatched_batches.push_back(header.base_offset);
    }
    TRY(note_records(batch, origin, other, effects));
    if (other && !batch.has_all_records()) {
        TRY(note_removed(*other, batch, effects));
    }
    commit(of_batch);
    return check_memory();
}

Status DeadRecords::pass_removed(const WholeBatch& other) {
    const BatchHeader& header = other.header;
    if (header.control()) {
        if (const auto marker = parse_marker(other.bytes)) {
            end_transaction(header.producer_id, marker->commit, false);
        }
        return {};
    }
    Effects of_batch;
    TRY(note_removed(other, std::nullopt,
                     header.transactional() ? x_open[header.producer_id] : of_batch));
    commit(of_batch);
    return check_memory();
}

// Compaction removes a marker only after all batches of its transaction. So a marker may have been
// among these offsets only for a transaction of which the other replica has nothing.
void DeadRecords::pass_lost_offsets() {
    std::erase_if(x_open, [this](const auto& open) {
        const Effects& effects = open.second;
        if (effects.unmatched_batches.empty() || effects.is_in_other) {
            return false;
        }
        x_edits.dead_batches.insert(effects.unmatched_batches.begin(),
                                    effects.unmatched_batches.end());
        abort(effects);
        return true;
    });
}

Status DeadRecords::note_records(const WholeBatch& batch, Origin origin,
                                 const std::optional<WholeBatch>& other, Effects& effects) {
    effects.is_in_other |= origin == Origin::taken || other.has_value();
    const bool may_lack = origin == Origin::compared && !(other && other->has_all_records());
    if (!may_lack && origin != Origin::taken && x_suspects.empty()) {
        return {};
    }
    const std::vector<std::int64_t> there = TRY(offsets_in(may_lack ? other : std::nullopt));
    TRY(visit_records(batch.header, batch.bytes, [&](const kafka::Record& record) {
        if (!record.key) {
            return true;
        }
        std::string key(as_text(*record.key));
        const bool is_dead = may_lack && !std::ranges::binary_search(there, record.offset);
        if (record.value && (is_dead || origin == Origin::taken)) {
            const auto [at, is_new] = x_suspects.try_emplace(key);
            at->second.push_back({record.offset, is_dead});
            x_memory_left -= kSuspectBytes + (is_new ? bytes_of_key(key) : 0);
            note_use(effects.suspects, std::move(key), record.offset);
        } else {
            note_use(effects.staying, std::move(key), record.offset);
        }
        return true;
    }));
    return {};
}

Status DeadRecords::note_removed(const WholeBatch& other, const std::optional<WholeBatch>& own,
                                 Effects& effects) {
    const std::vector<std::int64_t> here = TRY(offsets_in(own));
    TRY(visit_records(other.header, other.bytes, [&](const kafka::Record& record) {
        if (record.key && !std::ranges::binary_search(here, record.offset)) {
            note_use(effects.removed, std::string(as_text(*record.key)), record.offset);
        }
        return true;
    }));
    return {};
}

void DeadRecords::note_use(std::vector<KeyUse>& uses, std::string key, std::int64_t offset) {
    if (x_suspects.contains(key)) {
        x_memory_left -= bytes_of_key(key);
        uses.push_back({std::move(key), offset});
    }
}

// Without has_marker, only the other replica has the marker.
void DeadRecords::end_transaction(std::int64_t producer_id, bool is_committed, bool has_marker) {
    const auto open = x_open.extract(producer_id);
    if (!open) {
        return;
    }
    const Effects& effects = open.mapped();
    if (!has_marker) {
        (is_committed ? x_edits.committed_batches : x_edits.dead_batches)
            .insert(effects.taken_batches.begin(), effects.taken_batches.end());
    }
    is_committed ? commit(effects) : abort(effects);
}

void DeadRecords::commit(const Effects& effects) {
    for (const KeyUse& use : effects.staying) {
        erase_suspects(use.key, 0, use.offset);
    }
    for (const KeyUse& use : effects.removed) {
        const auto found = x_suspects.find(use.key);
        if (found == x_suspects.end()) {
            continue;
        }
        std::vector<Suspect>& suspects = found->second;
        auto at = std::ranges::lower_bound(suspects, use.offset, {}, &Suspect::offset);
        while (at != suspects.begin() && !std::prev(at)->is_superseded) {
            --at;
            at->is_superseded = true;
            at->is_dead = true;
        }
    }
    release(effects);
}

void DeadRecords::abort(const Effects& effects) {
    for (const KeyUse& use : effects.suspects | std::views::reverse) {
        erase_suspects(use.key, use.offset, use.offset + 1);
    }
    release(effects);
}

void DeadRecords::release(const Effects& effects) {
    for (const auto* uses : {&effects.suspects, &effects.staying, &effects.removed}) {
        for (const KeyUse& use : *uses) {
            x_memory_left += bytes_of_key(use.key);
        }
    }
}

void DeadRecords::erase_suspects(const std::string& key, std::int64_t first, std::int64_t end) {
    const auto found = x_suspects.find(key);
    if (found == x_suspects.end()) {
        return;
    }
    std::vector<Suspect>& suspects = found->second;
    const auto from = std::ranges::lower_bound(suspects, first, {}, &Suspect::offset);
    const auto to = std::ranges::lower_bound(suspects, end, {}, &Suspect::offset);
    x_memory_left += kSuspectBytes * (to - from);
    suspects.erase(from, to);
    if (suspects.empty()) {
        x_memory_left += bytes_of_key(key);
        x_suspects.erase(found);
    }
}

Status DeadRecords::check_memory() const {
    if (x_memory_left < 0) {
        return fail(
            Errc::too_large,
            "the replicas are compacted too differently to be compared in memory; stop "
            "the broker and move the partition's directory away, so that it is copied anew");
    }
    return {};
}

bool DeadRecords::is_settled() const {
    return x_suspects.empty() && std::ranges::all_of(x_open, [](const auto& open) {
               return open.second.taken_batches.empty();
           });
}

RepairEdits DeadRecords::finish() {
    // A transaction that is still open may be aborted, so its values hide nothing.
    for (const auto& [producer_id, effects] : x_open) {
        abort(effects);
    }
    for (const auto& [key, suspects] : x_suspects) {
        x_edits.deleted_keys += suspects.back().is_dead && !suspects.back().is_superseded ? 1 : 0;
        for (auto at = suspects.rbegin(); at != suspects.rend() && at->is_dead; ++at) {
            x_edits.dead_records.push_back(at->offset);
        }
    }
    std::ranges::sort(x_edits.dead_records);
    return std::move(x_edits);
}

}  // namespace millrace::broker::log
