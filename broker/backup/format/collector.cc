#include "broker/backup/format/collector.h"

#include <algorithm>
#include <array>

#include "broker/backup/format/pack.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kManifestsAtOnce = 8;
constexpr std::size_t kBlankedAtOnce = 2;

class Collector {
 public:
    Collector(Backup backup, Blanked& blanked) : x_backup(std::move(backup)), x_blanked(blanked) {}

    Job<Collection> run(CollectorOrder order);

 private:
    struct TieredNeeds {
        bucket::Stamp committed = {};  // at the oldest cut; later objects are kept
        std::vector<kafka::CutTier> commits = {};
    };

    void need_objects(const Cut& cut);
    void need(const Cut& cut, bool is_oldest, bool is_for_tiered);
    Job<> read_pins(CutNames cuts);
    Job<> read_spared(CutNames cuts, std::int64_t number);
    Job<> sweep_cuts(CutNames cuts);
    Job<> sweep_records();
    Job<> blank(std::string key);
    Job<> sweep_tiered(PartitionId id, const TieredNeeds& needs);

    Backup x_backup;
    Blanked& x_blanked;
    Collection x_result;
    std::int64_t x_oldest_number = -1;
    std::set<CutName> x_cuts;
    std::map<ObjectId, UsedPieces> x_objects;
    std::vector<std::string> x_partly_used;  // keys
    std::map<PartitionId, TieredNeeds> x_tiered;
};

void Collector::need_objects(const Cut& cut) {
    x_objects.try_emplace(cut.metadata());
    for (const auto& [id, topic] : cut.topics) {
        if (x_result.purged.contains(id)) {
            continue;
        }
        for (const Shared<Image>& image : topic->partitions) {
            for (const auto* pieces : {&image->pieces, &image->rewrite.pieces}) {
                for (const Piece& piece : *pieces) {
                    if (piece.birth <= x_oldest_number) {
                        x_objects[object_of(piece)].emplace(piece.position, piece);
                    }
                }
            }
        }
    }
}

void Collector::need(const Cut& cut, bool is_oldest, bool is_for_tiered) {
    x_cuts.insert(cut.name);
    x_cuts.insert(cut.parents.begin(), cut.parents.end());
    if (!is_for_tiered) {
        need_objects(cut);
    }
    for (const auto& [id, topic] : cut.topics) {
        for (std::int32_t index = 0; const Shared<Image>& image : topic->partitions) {
            const PartitionId partition{id, index++};
            if (image->tier.epoch < 0 || x_result.purged.contains(id)) {
                continue;
            }
            TieredNeeds& needs = x_tiered[partition];
            needs.commits.push_back(image->tier);
            if (is_oldest) {
                needs.committed = stamp_of(image->tier);
            } else {
                x_result.pinned_topics.insert(id);
            }
        }
    }
}

// A pin whose cut is gone was left by a restore that found it condemned. A cut within the window
// counts too, since that of a clone does not descend from the oldest one.
Job<> Collector::read_pins(CutNames cuts) {
    x_result.pins = CO_TRY(co_await x_backup.list_pins());
    for (const Pin& pin : x_result.pins) {
        const bool is_old = pin.cut.number <= x_oldest_number;
        if (is_old && !std::ranges::binary_search(cuts, pin.cut)) {
            continue;
        }
        auto loaded = co_await x_backup.load(pin.cut);
        if (loaded || is_old || !is_damage(loaded.error())) {
            const Cut cut = CO_TRY(with_context(
                "nothing is deleted, because of the pin of " + pin.owner, std::move(loaded)));
            need(cut, false, pin.is_for_tiered);
        }
    }
    co_return {};
}

// A spared cut that cannot be read is of no use, and must not stop the window.
Job<> Collector::read_spared(CutNames cuts, std::int64_t number) {
    for (const CutName& name : std::ranges::equal_range(cuts, number, {}, &CutName::number)) {
        if (const auto cut = CO_TRY(if_intact(co_await x_backup.load(name)))) {
            need(*cut, false, false);
        }
    }
    co_return {};
}

Job<> Collector::sweep_cuts(CutNames cuts) {
    std::vector<std::string> keys;
    for (const CutName& cut : cuts) {
        if (cut.number < x_oldest_number && !x_cuts.contains(cut)) {
            keys.push_back(x_backup.keys().cut(cut));
        }
    }
    x_result.deleted_count += keys.size();
    return x_backup.store().remove_keys(std::move(keys));
}

Job<> Collector::sweep_records() {
    std::vector<std::string> keys;
    const auto visit = [&](const object_store::Object& object) {
        const auto id = ObjectId::parse(last_part(object.key));
        if (!id) {
            return;
        }
        if (id->birth <= x_oldest_number && !x_objects.contains(*id)) {
            keys.push_back(object.key);
            x_blanked.used_counts.erase(*id);
        } else if (const auto used = x_objects.find(*id);
                   used != x_objects.end() && !used->second.empty() &&
                   has_unused_bytes(object.size, used->second) &&
                   x_blanked.used_counts[*id] != used->second.size()) {
            x_partly_used.push_back(object.key);
        }
    };
    const Keys& names = x_backup.keys();
    const std::array prefixes{names.packs(), names.topics(), names.metadata()};
    for (const std::string& prefix : prefixes) {
        CO_TRY(co_await x_backup.store().visit(prefix, visit));
    }
    x_result.deleted_count += keys.size();
    co_return co_await x_backup.store().remove_keys(std::move(keys));
}

// A damaged object is left to the controller's check, which has its records uploaded again.
Job<> Collector::blank(std::string key) {
    const ObjectId id = *ObjectId::parse(last_part(key));
    auto bytes = co_await x_backup.store().get(key, kObjectBytesMax);
    if (bytes) {
        auto blanking = x_backup.store().compute<SharedBytes>(
            [read = *bytes, used = x_objects.at(id)]() -> Result<SharedBytes> {
                Bytes object(read.view().begin(), read.view().end());
                const bool has_changed = TRY(blank_unused(object, used));
                return has_changed ? SharedBytes(std::move(object)) : SharedBytes();
            });
        bytes = about_object(key, co_await blanking);
    }
    if (!bytes) {
        co_return is_damage(bytes.error()) ? Status() : fail(bytes.error());
    }
    if (!bytes->empty()) {
        CO_TRY(co_await x_backup.store().put(key, *bytes));
        ++x_result.blanked_count;
    }
    x_blanked.used_counts[id] = x_objects.at(id).size();
    co_return {};
}

// Nothing of a partition is deleted if one of its manifests cannot be read.
Job<> Collector::sweep_tiered(PartitionId id, const TieredNeeds& needs) {
    std::set<bucket::ObjectName> needed;
    for (const kafka::CutTier& commit : needs.commits) {
        if (!commit.has_manifest) {
            continue;
        }
        const auto part = co_await TieredPart::read(x_backup, id, commit);
        x_result.reads_other_clusters |= !part || part->reads_other_clusters();
        if (!part) {
            co_return is_damage(part.error()) ? Status() : fail(part.error());
        }
        needed.insert(part->objects().begin(), part->objects().end());
    }
    const std::string prefix =
        bucket::partition_prefix(x_backup.cluster_id(), id.topic_id, id.index);
    std::vector<bucket::ObjectName> names;
    CO_TRY(co_await x_backup.store().visit(prefix, [&](const object_store::Object& object) {
        const auto name = bucket::parse_key(prefix, object.key);
        if (name && name->stamp <= needs.committed && !needed.contains(*name)) {
            names.push_back(*name);
        }
    }));
    x_result.deleted_count += names.size();
    co_return co_await x_backup.store().remove(prefix, names);
}

Job<Collection> Collector::run(CollectorOrder order) {
    const Window before = CO_TRY(co_await x_backup.window());
    x_result.purged = CO_TRY(co_await x_backup.list_purged());
    // A window that has been made longer does not bring back what is condemned in the bucket.
    if (!order.oldest || order.oldest->number < before.first) {
        x_result.pins = CO_TRY(co_await x_backup.list_pins());
        co_return std::move(x_result);
    }
    // The controller's check reports a damaged cut, and the window waits for the next full one.
    const auto oldest = CO_TRY(if_intact(co_await x_backup.load(*order.oldest)));
    if (!oldest) {
        co_return std::move(x_result);
    }
    x_result.oldest_kept = order.oldest;
    x_oldest_number = order.oldest->number;
    need(*oldest, true, false);
    need(*order.newest, false, false);  // a rebuilt manifest may name older segments
    const Window window = move_window(before, order.cuts, x_oldest_number);
    CO_TRY(co_await x_backup.condemn(window));
    CO_TRY(co_await read_pins(order.cuts));
    CO_TRY(co_await read_spared(order.cuts, window.spared));
    // A purge and a collection that have met may each have written back what the other has erased.
    if (x_blanked.purged != x_result.purged) {
        x_blanked = {.purged = x_result.purged};
        order.blanks = true;
    }
    CO_TRY(co_await sweep_cuts(order.cuts));
    CO_TRY(co_await sweep_records());
    if (order.keeps_tiered) {
        x_result.reads_other_clusters = !std::exchange(x_tiered, {}).empty();
    }
    auto next = x_tiered.begin();
    CO_TRY(
        co_await jobs::in_parallel(x_tiered.size(), kManifestsAtOnce, [&](std::size_t /*number*/) {
            const auto& [id, needs] = *next++;
            return sweep_tiered(id, needs);
        }));
    CO_TRY(co_await jobs::in_parallel(order.blanks ? x_partly_used.size() : 0, kBlankedAtOnce,
                                      [this](std::size_t i) { return blank(x_partly_used[i]); }));
    co_return std::move(x_result);
}

}  // namespace

Job<Collection> collect(Backup backup, CollectorOrder order, Blanked& blanked) {
    Collector collector(std::move(backup), blanked);
    co_return co_await collector.run(std::move(order));
}

}  // namespace millrace::broker::archive
