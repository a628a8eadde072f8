#include "broker/backup/format/audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace millrace::broker::archive {
namespace {

// Further ones wait for their turn in the pass.
constexpr std::size_t kSuspectChainsMax = 16;

Shared<Image> added_to(const Image& before, Image image) {
    std::erase_if(image.pieces, [&](const Piece& piece) {
        const auto found =
            std::ranges::lower_bound(before.pieces, piece.base_offset, {}, &Piece::base_offset);
        return found != before.pieces.end() && *found == piece;
    });
    if (image.tier == before.tier && before.end_offset >= before.tier.end_offset) {
        image.tier = {};
    }
    return std::make_shared<const Image>(std::move(image));
}

// What a cut needs beyond that which its parent needs.
Cut added_to(const Cut& parent, const Cut& cut, const std::set<kafka::Uuid>& purged) {
    const auto nothing = std::make_shared<const Image>();
    Cut added{.name = cut.name, .header = cut.header};
    for (const auto& [id, topic] : cut.topics) {
        const Topic* before = value_or(parent.topics, id, nullptr).get();
        if (before == topic.get() || purged.contains(id)) {
            continue;
        }
        Topic own = *topic;
        const std::size_t common =
            before == nullptr ? 0 : std::min(before->partitions.size(), own.partitions.size());
        for (std::size_t i = 0; i < common; ++i) {
            Shared<Image>& image = own.partitions[i];
            image =
                image == before->partitions[i] ? nothing : added_to(*before->partitions[i], *image);
        }
        added.topics[id] = std::make_shared<const Topic>(std::move(own));
    }
    return added;
}

// Checks the cuts of a chain in their order, and fails at the first damaged one.
struct ChainWalk {
    CutCheck& check;
    const std::set<kafka::Uuid>& purged;
    std::int64_t first = 0;
    Cut parent = {};
    Findings findings = {};

    Job<> step(const Cut& cut) {
        if (cut.name.number < first) {
            co_return {};
        }
        const Cut added = added_to(parent, cut, purged);
        parent.topics = cut.topics;
        findings = CO_TRY(co_await check.check(added));
        co_return findings.count == 0 ? Status() : fail(Errc::malformed, findings.faults.front());
    }
};

// As choose_cut does, it passes over the cuts of a wrong clock.
std::vector<CutName> whole_cuts_after(CutNames cuts, std::int64_t number) {
    std::vector<CutName> whole;
    for (std::int64_t highest = -1; const CutName& cut : cuts) {
        if (cut.time_ms >= highest && cut.time_ms - kImplausibleLeadMs <= cuts.back().time_ms) {
            highest = cut.time_ms;
            if (cut.is_whole && cut.number > number) {
                whole.push_back(cut);
            }
        }
    }
    return whole;
}

// Nothing reads the tiered segments that such a cut lacks, so the pass waits.
bool lacks_uploads(const Cut& cut) {
    const auto lags = [](const auto& image) { return image->uploaded_end < image->end_offset; };
    return std::ranges::any_of(cut.topics, [&](const auto& topic) {
        return std::ranges::any_of(topic.second->partitions, lags);
    });
}

Findings only_fault(std::string fault) {
    return {.count = 1, .faults = {std::move(fault)}};
}

}  // namespace

void Audit::suspect(const std::set<ObjectId>& objects) {
    for (const ObjectId& id : objects) {
        x_suspects.insert(id.to_string());
        x_damaged_cut = std::max(x_damaged_cut, id.birth);
    }
}

// The window is read after the listing, so a kept cut that is absent has not been collected.
Job<> Audit::take_inventory(const Cut& newest, std::uint64_t budget) {
    const auto inventory = std::make_shared<Inventory>();
    x_cuts.clear();
    CO_TRY(co_await x_backup.store().visit(
        bucket::cluster_prefix(x_backup.cluster_id()), [&](const object_store::Object& object) {
            inventory->add(x_backup.keys(), object);
            const auto name = CutName::parse(last_part(object.key));
            if (name && *name <= newest.name && x_backup.keys().cut(*name) == object.key) {
                x_cuts.push_back(*name);
            }
        }));
    for (const std::string& id : x_origins) {
        CO_TRY(co_await x_backup.store().visit(
            bucket::topics_prefix(id),
            [&](const object_store::Object& object) { inventory->add(x_backup.keys(), object); }));
    }
    auto choosing = x_backup.store().compute<Inventory::Sample>(
        [inventory, before = x_before, place = x_place, budget] {
            return Result<Inventory::Sample>(inventory->choose(*before, place, budget));
        });
    Inventory::Sample sample = CO_TRY(co_await choosing);
    // A check that has failed has not looked at the chains of its suspects.
    sample.suspect_births.insert(x_sample.suspect_births.lower_bound(x_first),
                                 x_sample.suspect_births.end());
    x_sample = std::move(sample);
    if (lacks_uploads(newest)) {
        inventory->repeat_choice();
    }
    x_present = inventory;
    x_first = CO_TRY(co_await x_backup.window()).first;
    x_purged = CO_TRY(co_await x_backup.list_purged());
    std::erase_if(x_cuts, [this](const CutName& cut) { return cut.number < x_first; });
    std::ranges::sort(x_cuts);
    const bool is_back = std::ranges::binary_search(x_cuts, x_vanished_cut, {}, &CutName::number);
    x_vanished_cut = std::max(is_back ? -1 : x_vanished_cut, x_sample.last_vanished_cut);
    co_return {};
}

void Audit::begin_check() {
    *x_progress = {};
    CutCheck& check = x_check.emplace(x_backup, Depth::pieces, kafka::Uuid(), x_progress);
    check.set_keyring(&x_keys);
    check.set_trust([this](const std::string& key, std::uint64_t size) {
        return x_present->trusts(key, size) && !x_suspects.contains(last_part(key));
    });
}

// A chain that has left the window meanwhile has no faults.
Job<Findings> Audit::check_chain(CutName last) {
    ChainWalk walk{*x_check, x_purged, x_first};
    const auto loaded =
        co_await x_backup.load(last, nullptr, [&walk](const Cut& cut) { return walk.step(cut); });
    // This release cannot restore the cuts of a later one either.
    if (loaded || (!is_damage(loaded.error()) && loaded.error().code != Errc::unsupported)) {
        co_return loaded ? Result<Findings>(Findings()) : fail(loaded.error());
    }
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    if (purged != x_purged) {
        co_return fail(Errc::conflict, "a topic was purged during the check");
    }
    x_first = CO_TRY(co_await x_backup.window()).first;
    if (last.number < x_first) {
        co_return Findings();
    }
    for (const std::string& key : walk.findings.damaged_keys) {
        x_suspects.emplace(last_part(key));
    }
    co_return walk.findings.count > 0 ? walk.findings : only_fault(loaded.error().message);
}

// The cut in memory tells what has to be uploaded again, even if the stored one is gone.
Job<> Audit::check_newest(const Cut& newest, AuditReport& report) {
    x_progress->damaged.clear();
    const Cut needed = added_to(Cut(), newest, x_purged);
    report.newest = CO_TRY(co_await x_check->check(needed));
    report.lost_objects = x_progress->damaged;
    suspect(report.lost_objects);
    const auto stored = co_await x_backup.load(newest.name, no_topic);
    report.needs_full_cut = !stored || report.newest.count == 0;
    if (!stored && report.newest.count == 0) {
        report.newest = only_fault(stored.error().message);
    }
    x_first = CO_TRY(co_await x_backup.window()).first;
    co_return {};
}

std::set<std::ptrdiff_t> Audit::chains_due(const std::vector<CutName>& ends) const {
    std::set<std::ptrdiff_t> due;
    const auto add = [&](std::int64_t number) {
        due.insert(std::ranges::lower_bound(ends, number, {}, &CutName::number) - ends.begin());
    };
    for (const std::int64_t birth : x_sample.suspect_births | std::views::reverse) {
        if (due.size() < kSuspectChainsMax) {
            add(birth);
        }
    }
    std::ranges::for_each(x_sample.births, add);
    for (const std::int64_t number : {x_first, x_damaged_cut, x_damaged_cut + 1}) {
        add(number);
    }
    due.erase(std::ssize(ends));
    return due;
}

// Looks at all chains but the newest, and returns the last cut of the last damaged one, or -1. An
// object that a cut has dropped is in no later one, so a bisection finds where its damage ends.
Job<std::int64_t> Audit::find_last_damage(Findings& findings) {
    std::vector<CutName> ends;
    for (std::size_t i = 1; i < x_cuts.size(); ++i) {
        if (x_cuts[i].is_full) {
            ends.push_back(x_cuts[i - 1]);
        }
    }
    std::set<std::ptrdiff_t> due = chains_due(ends);
    std::ptrdiff_t bad = -1;
    for (std::ptrdiff_t good = std::ssize(ends); bad < 0 ? !due.empty() : bad + 1 < good;) {
        const std::ptrdiff_t at = bad < 0 ? due.extract(*due.rbegin()).value() : (bad + good) / 2;
        Findings found = CO_TRY(co_await check_chain(ends.begin()[at]));
        if (found.count == 0) {
            good = at;
        } else {
            bad = at;
            findings = std::move(found);
        }
    }
    co_return bad < 0 ? -1 : ends.begin()[bad].number;
}

Job<AuditReport> Audit::run(Shared<Cut> newest, std::uint64_t budget) {
    const std::int64_t number = newest->name.number;
    const std::size_t suspect_count = x_suspects.size();
    CO_TRY(co_await take_inventory(*newest, budget));
    begin_check();
    AuditReport report;
    report.earlier = CO_TRY(co_await check_chain(newest->name));
    if (report.earlier.count > 0) {
        CO_TRY(co_await check_newest(*newest, report));
        x_damaged_cut = number - 1;
    }
    if (number < x_first) {
        co_return fail(Errc::conflict, "the cut has left the window during its check");
    }
    if (report.newest.count > 0) {
        auto merging = x_backup.store().compute<Shared<Inventory>>([now = x_present,
                                                                    was = x_before] {
            return Result<Shared<Inventory>>(std::make_shared<Inventory>(now->as_first_seen(*was)));
        });
        x_before = CO_TRY(co_await merging);
        co_return report;
    }
    if (x_cuts.empty() || x_cuts.back() != newest->name) {
        co_return fail(Errc::conflict, "the store does not list " + newest->name.describe());
    }
    if (report.earlier.count == 0) {
        x_damaged_cut = CO_TRY(co_await find_last_damage(report.earlier));
        x_sample.suspect_births.clear();
        if (!lacks_uploads(*newest)) {
            report.ends_pass = !x_sample.reached;
            x_place = x_sample.reached;
        }
    }
    if (x_damaged_cut < 0 && x_suspects.size() == suspect_count) {
        x_suspects.clear();
    }
    if (x_vanished_cut >= x_first && x_vanished_cut > x_damaged_cut) {
        report.earlier = only_fault(fmt::format("cut {} has vanished", x_vanished_cut));
    }
    report.restorable =
        whole_cuts_after(x_cuts, std::max({x_first - 1, x_damaged_cut, x_vanished_cut}));
    std::erase_if(report.restorable, [&](const auto& cut) { return is_void(cut, newest->header); });
    x_before = x_present;
    co_return report;
}

}  // namespace millrace::broker::archive
