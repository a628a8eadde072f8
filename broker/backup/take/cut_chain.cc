#include "broker/backup/take/cut_chain.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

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

// A damaged head knows no cut, so the backup stops for a person as after a clone.
kafka::BackupHead head_in(const Znodes::Node& node) {
    return kafka::decode_versioned<kafka::BackupHead>(data_of(node)).value_or(kafka::BackupHead());
}

Job<> set_has_cuts(ControlContext& context, bool has_cuts) {
    return context.watch.change(context.znodes, [has_cuts](kafka::BackupRecord& record) {
        record.has_cuts = has_cuts;
        record.was_ended |= !has_cuts;
        return Status();
    });
}

Job<> change_head(Znodes& znodes, std::function<void(kafka::BackupHead&)> edit) {
    const std::string path(kBackupHead);
    co_return co_await znodes.change(path, [&](const Znodes::Node& node) {
        kafka::BackupHead head = head_in(node);
        edit(head);
        return server::put(path, node, kafka::encode_versioned(head, 0));
    });
}

}  // namespace

std::int64_t idle_millis_max(const settings::BackupSettings& settings) {
    return std::min(kIdleMillisMax, settings.retention_ms / kFullCutsPerWindow);
}

Job<std::int32_t> CutChain::begin_anew(ControlContext& context, archive::Backup backup) {
    const auto cuts = CO_TRY(co_await backup.list_cuts(backup.keys().cuts()));
    CO_TRY(co_await context.znodes.create(std::string(controller::paths::kBackup)));
    const auto last = cuts.empty() ? Cut() : co_await backup.load(cuts.back());
    if (!last && !archive::is_damage(last.error())) {
        co_return fail(last.error());
    }
    CO_TRY(co_await change_head(context.znodes, [&](kafka::BackupHead& head) {
        const std::int64_t next =
            std::max(head.next_number, cuts.empty() ? 1 : cuts.back().number + 1);
        head = {.next_number = next, .trusted_below = next};
    }));
    co_return last ? std::min(last->header.highest_epoch, controller::kPlausibleEpochMax) : 0;
}

Job<> CutChain::end(ControlContext& context) {
    CO_TRY(co_await set_has_cuts(context, false));
    co_return co_await change_head(context.znodes, [](kafka::BackupHead& head) {
        head = {.next_number = head.next_number, .trusted_below = head.next_number};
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
    const auto foreign = archive::find_foreign(cuts, head_in(node));
    if (!foreign) {
        co_return cuts;
    }
    CO_TRY(co_await x_context.watch.change(x_context.znodes, [&](kafka::BackupRecord& record) {
        record.conflict = foreign->describe();
        return Status();
    }));
    co_return fail(Errc::already_exists, "another cluster has written " + foreign->describe());
}

Job<> CutChain::check_latest() {
    const std::set prefixes{x_backup.keys().cuts_near(x_head.next_number - 1),
                            x_backup.keys().cuts_near(x_head.next_number)};
    for (const std::string& prefix : prefixes) {
        CO_TRY(co_await list_checked(prefix));
    }
    co_return {};
}

Job<> CutChain::load_last(std::vector<CutName> cuts) {
    const std::int64_t first = CO_TRY(co_await x_backup.condemned_below());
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

// A former controller may still write the cuts that it has claimed, and no later one builds on them.
Job<Cut> CutChain::open() {
    CO_TRY(co_await x_backup.mark());
    CO_TRY(co_await set_has_cuts(x_context, true));
    CO_TRY(
        co_await change_head(x_context.znodes, [this](kafka::BackupHead& head) { x_head = head; }));
    const auto cuts = CO_TRY(co_await list_checked(x_backup.keys().cuts()));
    x_last_whole = archive::last_whole(cuts);
    CO_TRY(co_await load_last(cuts));
    Cut state = x_last == nullptr ? Cut() : *x_last;
    if (x_head.next_number > std::max<std::int64_t>(state.name.number + 1, 1)) {
        state.header.void_ranges.push_back({state.name.number + 1, x_head.next_number});
    }
    if (x_last == nullptr && x_head.next_number > 1) {
        log_warning("backup", "no earlier cut can be built on, so all records are uploaded again");
    }
    co_return state;
}

Job<> CutChain::write_head(kafka::BackupHead head) {
    x_head = head;
    co_return co_await change_head(x_context.znodes,
                                   [&](kafka::BackupHead& stored) { stored = head; });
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
    auto encoding = x_backup.store().compute<SharedBytes>([named, parent] {
        return Result<SharedBytes>(SharedBytes(archive::encode_cut(*named, parent.get())));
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
