#include "broker/backup/take/cut_chain.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/backup/format/cut_draft.h"
#include "broker/metadata/history.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/log.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

using archive::Cut;
using archive::CutName;
using controller::paths::kBackupHead;

constexpr std::int64_t kFullCutsPerWindow = 8;
constexpr std::int64_t kIdleMillisMax = 3'600'000;
constexpr std::size_t kEarlierLoadsMax = 8;

constexpr events::Kind kHeadRebuilt{"backup_head_rebuilt", "backup", LogLevel::warning,
                                    events::Weight::audit};
constexpr events::Kind kLastCutLost{"backup_cut_lost", "backup", LogLevel::error,
                                    events::Weight::audit};
constexpr events::Kind kBackupConflict{"backup_conflict", "backup", LogLevel::error,
                                       events::Weight::audit};

// Nothing if it is damaged. It has no checksum, so its fields must fit each other.
std::optional<kafka::BackupHead> head_in(const Znodes::Node& node) {
    const auto head =
        node ? kafka::decode_versioned<kafka::BackupHead>(node->data) : kafka::BackupHead();
    const auto is_earlier = [&](const std::string& name) {
        const auto cut = CutName::parse(name);
        return cut && cut->number < head->next_number;
    };
    const bool is_sound = head &&
                          head->next_number >= std::max<std::int64_t>(head->trusted_below, 1) &&
                          CutName::parse(CutName{head->next_number, 0}.to_string()) &&
                          (head->last.empty() || is_earlier(head->last)) &&
                          std::ranges::all_of(head->claims, is_earlier);
    return is_sound ? std::optional(*head) : std::nullopt;
}

std::string rebuilt_head_text(std::string_view source) {
    return fmt::format(
        "the znode {} was damaged, and has been written anew from {}; no cut is lost", kBackupHead,
        source);
}

Job<> set_has_cuts(ControlContext& context, bool has_cuts) {
    return context.watch.change(context.znodes, [has_cuts](kafka::BackupRecord& record) {
        record.has_cuts = has_cuts;
        record.was_ended |= !has_cuts;
        return Status();
    });
}

// A damaged head stays as it is, unless the edit replaces it.
Job<> change_head(Znodes& znodes, std::function<void(std::optional<kafka::BackupHead>&)> edit) {
    const std::string path(kBackupHead);
    co_return co_await znodes.change(path, [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        auto head = head_in(node);
        edit(head);
        return head ? server::put(path, node, kafka::encode_versioned(*head, 0)) : Znodes::Ops();
    });
}

// The end of a conflict raises the leader epochs above those of both copies, and the first cut may
// come before that. A restore from it has to pass them all the same.
Job<std::int32_t> epoch_after_conflict(const api::Services& services, archive::Backup backup,
                                       CutName last) {
    const auto header = CO_TRY(archive::if_intact(co_await backup.read_header(last)));
    std::int32_t highest = header ? header->highest_epoch : 0;
    for (const auto& [name, topic] : services.metadata.topics()) {
        for (const auto& [index, partition] : topic.partitions) {
            highest = std::max(highest, partition.leader_epoch);
        }
    }
    co_return highest < controller::kPlausibleEpochMax - controller::kEpochStep
        ? highest + controller::kEpochStep
        : 0;
}

}  // namespace

std::int64_t idle_millis_max(const settings::BackupSettings& settings) {
    return std::min(kIdleMillisMax, settings.retention_ms / kFullCutsPerWindow);
}

Job<std::int32_t> CutChain::begin_anew(ControlContext& context, archive::Backup backup) {
    const auto cuts = CO_TRY(co_await backup.list_cuts(backup.keys().cuts()));
    CO_TRY(co_await context.znodes.create(std::string(controller::paths::kBackup)));
    const auto last = CO_TRY(archive::if_intact(
        cuts.empty() ? kafka::CutHeader() : co_await backup.read_header(cuts.back())));
    CO_TRY(
        co_await backup.unpin_all([](const archive::Pin& pin) { return pin.owner == kTwinOwner; }));
    CO_TRY(co_await change_head(context.znodes, [&](auto& head) {
        const std::int64_t next =
            std::max(head ? head->next_number : 1, cuts.empty() ? 1 : cuts.back().number + 1);
        head = kafka::BackupHead{.next_number = next, .trusted_below = next};
    }));
    co_return last ? std::min(last->highest_epoch, controller::kPlausibleEpochMax) : 0;
}

Job<> CutChain::end(ControlContext& context) {
    CO_TRY(co_await set_has_cuts(context, false));
    co_return co_await change_head(context.znodes, [](auto& head) {
        if (head) {
            head = kafka::BackupHead{.next_number = head->next_number,
                                     .trusted_below = head->next_number};
        }
    });
}

void CutChain::warn(const events::Kind& kind, std::string what) {
    x_warnings[what] = x_context.broker.loop().now();
    x_context.services.events.emit({kind, events::of_cluster("backup"), std::move(what)});
}

std::vector<std::string> CutChain::warnings() const {
    std::vector<std::string> recent;
    for (const auto& [text, at] : x_warnings) {
        if (to_millis(x_context.broker.loop().now() - at) <
            x_context.broker.settings().retention_ms) {
            recent.push_back(text);
        }
    }
    return recent;
}

// A cut that appears while the chain is open comes from a running copy. One that was there before
// means that the disks have gone back, and numbers that were given out since must not come again.
Job<> CutChain::note_conflict(CutName foreign, CutName newest) {
    if (!x_is_open) {
        const auto header = co_await x_backup.read_header(newest);
        x_context.broker.hooks.follow_bucket(
            header ? std::min(header->highest_epoch, controller::kPlausibleEpochMax) : 0);
    } else if (x_last != nullptr) {
        CO_TRY(co_await x_backup.write_pin({x_last->name, false, std::string(kTwinOwner)}));
    }
    x_context.services.events.emit({kBackupConflict, events::of_cluster("backup"), "stopped", "",
                                    "the coordinators do not know " + foreign.describe()});
    co_return co_await x_context.watch.change(x_context.znodes, [&](kafka::BackupRecord& record) {
        record.conflict = foreign.describe();
        return Status();
    });
}

// The head is read again for the collector, whose listing may have a cut that was claimed meanwhile.
Job<std::vector<CutName>> CutChain::list_checked(std::string prefix) {
    const auto cuts = CO_TRY(co_await x_backup.list_cuts(prefix));
    if (!archive::find_foreign(cuts, x_head)) {
        co_return cuts;
    }
    CO_TRY(co_await x_context.znodes.sync());
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(std::string(kBackupHead)));
    const auto foreign = archive::find_foreign(cuts, head_in(node).value_or(x_head));
    if (!foreign) {
        co_return cuts;
    }
    CO_TRY(co_await note_conflict(*foreign, cuts.back()));
    co_return fail(Errc::already_exists, "another cluster has written " + foreign->describe());
}

Job<> CutChain::check_latest() {
    const std::set prefixes{x_backup.keys().cuts_near(x_head.next_number - 1),
                            x_backup.keys().cuts_near(x_head.next_number)};
    const CutName last = x_last == nullptr ? CutName() : x_last->name;
    for (const std::string& prefix : prefixes) {
        const auto cuts = CO_TRY(co_await list_checked(prefix));
        x_has_lost_last |= last.number >= 0 && prefix == x_backup.keys().cuts_near(last.number) &&
                           !std::ranges::binary_search(cuts, last);
    }
    co_return {};
}

Job<> CutChain::load_last(std::vector<CutName> cuts) {
    const std::int64_t first = CO_TRY(co_await x_backup.window()).first;
    std::erase_if(cuts, [&](const CutName& cut) {
        const std::string name = cut.to_string();
        return cut.number < first ||
               (name != x_head.last && std::ranges::count(x_head.claims, name) == 0);
    });
    for (std::size_t tried = 0; !cuts.empty() && tried < kEarlierLoadsMax;
         cuts.pop_back(), ++tried) {
        auto cut = co_await x_backup.load(cuts.back());
        if (cut) {
            x_last = std::make_shared<const Cut>(*std::move(cut));
            break;
        }
        if (!archive::is_damage(cut.error())) {
            co_return fail(cut.error());
        }
        log_error("backup", "the backup cannot go on from {}: {}", cuts.back().describe(),
                  cut.error().message);
    }
    co_return {};
}

// The bucket knows all that a damaged head knew, except which cuts another copy has written.
// ShrunkLogs notices if the last of them has other records than this cluster.
Job<> CutChain::read_head() {
    std::optional<kafka::BackupHead> stored;
    CO_TRY(co_await change_head(x_context.znodes, [&](const auto& head) { stored = head; }));
    if (!stored) {
        const auto cuts = CO_TRY(co_await x_backup.list_cuts(x_backup.keys().cuts()));
        const std::int64_t next = cuts.empty() ? 1 : cuts.back().number + 1;
        stored = kafka::BackupHead{next, next, cuts.empty() ? "" : cuts.back().to_string(), {}};
        CO_TRY(co_await change_head(x_context.znodes, [&](auto& head) { head = stored; }));
        warn(kHeadRebuilt, rebuilt_head_text("the bucket"));
    }
    x_head = *stored;
    co_return {};
}

// A former controller may still write the cuts that it has claimed, and no later one builds on them.
Job<Cut> CutChain::open() {
    CO_TRY(co_await x_backup.mark());
    CO_TRY(co_await set_has_cuts(x_context, true));
    CO_TRY(co_await read_head());
    auto cuts = CO_TRY(co_await list_checked(x_backup.keys().cuts()));
    x_whole_at_opening = archive::last_whole(cuts).value_or(CutName());
    CO_TRY(co_await load_last(cuts));
    Cut state = x_last == nullptr ? Cut() : *x_last;
    if (x_head.next_number > std::max<std::int64_t>(state.name.number + 1, 1)) {
        state.header.void_ranges.push_back({state.name.number + 1, x_head.next_number});
    }
    if (x_last == nullptr && !cuts.empty()) {
        state.header.highest_epoch =
            CO_TRY(co_await epoch_after_conflict(x_context.services, x_backup, cuts.back()));
    }
    if (x_last == nullptr && x_head.next_number > 1) {
        log_warning("backup", "no earlier cut can be built on, so all records are uploaded again");
    }
    if (const auto known = CutName::parse(x_head.last);
        known && known->number > state.name.number) {
        warn(kLastCutLost,
             known->describe() +
                 " was stored, but is missing or damaged now. Check "
                 "millrace.bucket.url, and find out what deletes objects in the bucket");
    }
    std::erase_if(cuts, [&](const CutName& cut) { return archive::is_void(cut, state.header); });
    x_last_whole = archive::last_whole(cuts);
    x_is_plain = x_last != nullptr && x_last->header.interval_ms < 0;
    x_is_open = true;
    co_return state;
}

Job<> CutChain::write_head(kafka::BackupHead head) {
    x_head = head;
    bool was_damaged = false;
    CO_TRY(co_await change_head(
        x_context.znodes, [&](auto& stored) { was_damaged |= !std::exchange(stored, head); }));
    if (was_damaged) {
        warn(kHeadRebuilt, rebuilt_head_text("the controller's memory"));
    }
    co_return {};
}

bool CutChain::needs_full_cut(std::int64_t time_ms) const {
    if (x_is_in_doubt || x_last->parents.size() + 1 >= archive::kChainLengthMax) {
        return true;
    }
    const CutName& full = x_last->parents.empty() ? x_last->name : x_last->parents.front();
    return std::abs(time_ms - full.time_ms) >=
           x_context.broker.settings().retention_ms / kFullCutsPerWindow;
}

Job<> CutChain::append(Cut cut, bool is_whole, std::int64_t time_ms, std::int64_t kept_from) {
    cut.name = {x_head.next_number, time_ms, is_whole, needs_full_cut(time_ms),
                x_context.broker.loop().random().next()};
    const Shared<Cut> parent = cut.name.is_full ? nullptr : x_last;
    archive::note_gap(x_last ? *x_last : Cut{x_whole_at_opening}, cut);
    cut.parents.clear();
    if (parent == nullptr) {
        std::erase_if(cut.departures,
                      [&](const auto& gone) { return gone.last_number < kept_from; });
        std::erase_if(cut.header.void_ranges,
                      [&](const auto& range) { return range.end <= kept_from; });
    } else {
        cut.parents = parent->parents;
        cut.parents.push_back(parent->name);
    }
    const auto named = std::make_shared<const Cut>(std::move(cut));
    auto encoding = x_backup.store().compute<SharedBytes>([named, parent, is_plain = x_is_plain] {
        return Result<SharedBytes>(
            SharedBytes(archive::encode_cut(*named, parent.get(), is_plain)));
    });
    const SharedBytes bytes = CO_TRY(co_await encoding);
    if (bytes.size() > archive::kCutBytesMax) {
        co_return fail(Errc::too_large,
                       "the list of all objects exceeds 1 GiB; tier the largest topics");
    }
    kafka::BackupHead head = x_head;
    archive::claim(head, x_last == nullptr ? CutName() : x_last->name, named->name);
    x_is_in_doubt = true;
    CO_TRY(co_await write_head(std::move(head)));
    CO_TRY(co_await x_backup.store().put(x_backup.keys().cut(named->name), bytes));
    x_last = named;
    x_last_whole = is_whole ? named->name : x_last_whole;
    x_is_in_doubt = false;
    co_return {};
}

}  // namespace millrace::broker::backup
