#include "broker/backup/format/collector.h"

#include <algorithm>
#include <array>

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kManifestsAtOnce = 8;

// The least size of each object that holds pieces of a cut, or its metadata.
void add_objects(const Cut& cut, std::map<ObjectId, std::uint64_t>& sizes) {
    sizes.try_emplace(cut.metadata());
    for (const auto& [id, topic] : cut.topics) {
        for (const Shared<Image>& image : topic->partitions) {
            for (const auto* pieces : {&image->pieces, &image->rewrite.pieces}) {
                for (const Piece& piece : *pieces) {
                    std::uint64_t& size = sizes[object_of(piece)];
                    size = std::max(size, std::uint64_t{piece.position} + piece.size);
                }
            }
        }
    }
}

class Collector {
 public:
    explicit Collector(Backup backup) : x_backup(std::move(backup)) {}

    Job<Collection> run(std::vector<CutName> cuts, Shared<Cut> newest,
                        std::int64_t window_start_ms);

 private:
    struct TieredNeeds {
        bucket::Stamp committed = {};  // at the oldest cut; later objects are kept
        std::vector<kafka::CutTier> commits = {};
    };

    void need(const Cut& cut, bool is_oldest, bool is_for_tiered);
    Job<> read_pins(CutNames cuts);
    Job<> sweep_cuts(CutNames cuts);
    Job<> sweep_records(const Cut& newest);
    Job<> sweep_tiered(PartitionId id, const TieredNeeds& needs);

    Backup x_backup;
    Collection x_result;
    std::int64_t x_oldest_number = -1;
    std::set<CutName> x_cuts;
    std::map<ObjectId, std::uint64_t> x_objects;
    std::map<PartitionId, TieredNeeds> x_tiered;
    std::set<kafka::Uuid> x_purged;
};

void Collector::need(const Cut& cut, bool is_oldest, bool is_for_tiered) {
    x_cuts.insert(cut.name);
    x_cuts.insert(cut.parents.begin(), cut.parents.end());
    if (!is_for_tiered) {
        add_objects(cut, x_objects);
    }
    for (const auto& [id, topic] : cut.topics) {
        for (std::int32_t index = 0; const Shared<Image>& image : topic->partitions) {
            const PartitionId partition{id, index++};
            if (image->tier.epoch < 0 || x_purged.contains(id)) {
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

// A pin whose cut is gone was left by a restore that found it condemned.
Job<> Collector::read_pins(CutNames cuts) {
    x_result.pins = CO_TRY(co_await x_backup.list_pins());
    for (const Pin& pin : x_result.pins) {
        if (pin.cut.number <= x_oldest_number && std::ranges::binary_search(cuts, pin.cut)) {
            const Cut cut =
                CO_TRY(with_context("nothing is deleted, because of the pin of " + pin.owner,
                                    co_await x_backup.load(pin.cut)));
            need(cut, false, pin.is_for_tiered);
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

Job<> Collector::sweep_records(const Cut& newest) {
    std::map<ObjectId, std::uint64_t> unseen;
    add_objects(newest, unseen);
    std::vector<std::string> keys;
    const auto visit = [&](const object_store::Object& object) {
        const auto id = ObjectId::parse(last_part(object.key));
        if (!id) {
            return;
        }
        const auto current = unseen.find(*id);
        if (current == unseen.end() && id->birth <= x_oldest_number && !x_objects.contains(*id)) {
            keys.push_back(object.key);
        } else if (current != unseen.end() && object.size >= current->second) {
            x_objects.insert(unseen.extract(current));
        }
    };
    const Keys& names = x_backup.keys();
    const std::array prefixes{names.packs(), names.topics(), names.metadata()};
    for (const std::string& prefix : prefixes) {
        CO_TRY(co_await x_backup.store().visit(prefix, visit));
    }
    for (const auto& [id, size] : unseen) {
        x_result.lost.insert(id);
    }
    x_result.deleted_count += keys.size();
    co_return co_await x_backup.store().remove_keys(std::move(keys));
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
    co_return co_await x_backup.store().remove(prefix, std::move(names));
}

Job<Collection> Collector::run(std::vector<CutName> cuts, Shared<Cut> newest,
                               std::int64_t window_start_ms) {
    // A window that has been made longer does not bring condemned cuts back.
    const std::int64_t condemned = CO_TRY(co_await x_backup.condemned_below());
    x_result.oldest_kept = choose_oldest_kept(cuts, newest->header, window_start_ms);
    if (x_result.oldest_kept && x_result.oldest_kept->number < condemned) {
        x_result.oldest_kept.reset();
    }
    x_purged = CO_TRY(co_await x_backup.list_purged());
    x_oldest_number = condemned;
    if (const std::optional<CutName> oldest = x_result.oldest_kept) {
        const Cut cut = CO_TRY(co_await x_backup.load(*oldest));
        need(cut, true, false);
        x_oldest_number = oldest->number;
        CO_TRY(co_await x_backup.condemn(x_oldest_number));
    }
    CO_TRY(co_await read_pins(cuts));
    if (!x_result.oldest_kept) {
        x_oldest_number = -1;
        x_tiered.clear();
    }
    CO_TRY(co_await sweep_cuts(cuts));
    CO_TRY(co_await sweep_records(*newest));
    auto next = x_tiered.begin();
    CO_TRY(
        co_await jobs::in_parallel(x_tiered.size(), kManifestsAtOnce, [&](std::size_t /*number*/) {
            const auto& [id, needs] = *next++;
            return sweep_tiered(id, needs);
        }));
    co_return std::move(x_result);
}

}  // namespace

Job<Collection> collect(Backup backup, std::vector<CutName> cuts, Shared<Cut> newest,
                        std::int64_t window_start_ms) {
    Collector collector(std::move(backup));
    co_return co_await collector.run(std::move(cuts), std::move(newest), window_start_ms);
}

}  // namespace millrace::broker::archive
