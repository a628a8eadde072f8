#include "broker/backup/format/purge.h"

#include <fmt/format.h>

#include <array>

#include "broker/backup/format/pack.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kPacksAtOnce = 4;

// An id that no cut knows may be that of a topic which is newer than the last cut.
Result<kafka::Uuid> topic_to_purge(const Cut& newest, const std::set<kafka::Uuid>& purged,
                                   const std::string& topic) {
    const auto all = departures_named(newest, topic);
    auto left = all;
    std::erase_if(left, [&](const auto& one) { return purged.contains(one.topic_id); });
    if (left.size() > 1) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} deleted topics had the name {}; pass one of the ids that "
                                "millrace backup list shows",
                                left.size(), topic));
    }
    if (!all.empty()) {
        return (left.empty() ? all : left).front().topic_id;
    }
    if (!topic_named(newest, topic).is_zero()) {
        return fail(Errc::invalid_argument,
                    fmt::format("the topic {} exists in {}; delete it, and wait for the next cut",
                                topic, newest.name.describe()));
    }
    if (const auto id = kafka::Uuid::parse(topic); id && purged.contains(*id)) {
        return *id;
    }
    return fail(
        Errc::not_found,
        fmt::format("the backup knows no deleted topic {:.249}; millrace backup list shows them",
                    topic));
}

Job<> check_no_pin(const Backup& backup, kafka::Uuid id) {
    const auto pins = CO_TRY(co_await backup.list_pins());
    for (const Pin& pin : pins) {
        const auto cut = co_await backup.load(pin.cut);
        if (!cut && !is_damage(cut.error())) {
            co_return fail(cut.error());
        }
        if (!cut || !cut->topics.contains(id)) {
            continue;
        }
        const auto is_tiered = [](const Shared<Image>& image) {
            return image->tier.end_offset > 0;
        };
        if (!pin.is_for_tiered || std::ranges::any_of(cut->topics.at(id)->partitions, is_tiered)) {
            co_return fail(Errc::invalid_argument,
                           fmt::format("{} reads the topic from {}. Wait for its restore, or, if "
                                       "that cluster is gone, run millrace backup unpin",
                                       pin.owner, pin.cut.describe()));
        }
    }
    co_return {};
}

struct PackErasure {
    const Backup& backup;
    std::set<kafka::Uuid> topic_ids;
    Progress& progress;
    std::size_t changed_count = 0;
    std::vector<std::string> unreadable = {};

    // The collector may delete a pack at any time.
    Job<> erase(object_store::Object object) {
        const auto read = co_await backup.store().get(object.key, kObjectBytesMax);
        progress.done_bytes += static_cast<std::int64_t>(object.size);
        const auto id = ObjectId::parse(last_part(object.key));
        if (!read || !id) {
            co_return read || read.error().code == Errc::not_found ? Status() : fail(read.error());
        }
        auto erased = backup.store().compute<SharedBytes>(
            [bytes = *read, id, topics = topic_ids]() -> Result<SharedBytes> {
                Bytes pack(bytes.view().begin(), bytes.view().end());
                bool has_changed = false;
                for (const kafka::Uuid& topic : topics) {
                    has_changed |= TRY(erase_from_pack(pack, *id, topic));
                }
                return has_changed ? SharedBytes(std::move(pack)) : SharedBytes();
            });
        const auto pack = about_object(object.key, co_await erased);
        if (!pack) {
            unreadable.push_back(pack.error().message);
        } else if (!pack->empty()) {
            ++changed_count;
            CO_TRY(co_await backup.store().put(object.key, *pack));
        }
        co_return {};
    }
};

// Another purge may write a pack back with bytes that this one has erased. So each erases all purged
// topics, and goes over the packs again if one was added meanwhile.
Job<> erase_from_packs(PackErasure& erasure) {
    for (;;) {
        auto purged = CO_TRY(co_await erasure.backup.list_purged());
        if (std::exchange(erasure.topic_ids, purged) == purged) {
            co_return {};
        }
        std::vector<object_store::Object> packs;
        Progress& progress = erasure.progress;
        progress.done_bytes = progress.total_bytes = 0;
        CO_TRY(co_await erasure.backup.store().visit(
            erasure.backup.keys().packs(), [&](const auto& object) {
                packs.push_back(object);
                progress.total_bytes += static_cast<std::int64_t>(object.size);
            }));
        CO_TRY(co_await jobs::in_parallel(packs.size(), kPacksAtOnce,
                                          [&](std::size_t i) { return erasure.erase(packs[i]); }));
    }
}

// As with a condemned cut, a restore that pins meanwhile sees the mark, or is seen here.
Job<> mark_as_purged(const Backup& backup, kafka::Uuid id) {
    const std::string key = backup.keys().purged() + id.to_string();
    CO_TRY(co_await check_no_pin(backup, id));
    CO_TRY(co_await backup.store().put(key, {}));
    const Status unpinned = co_await check_no_pin(backup, id);
    if (!unpinned) {
        CO_TRY(co_await backup.store().remove_keys({key}));
    }
    co_return unpinned;
}

Job<std::size_t> remove_objects_of(const Backup& backup, kafka::Uuid id) {
    const std::string tiered = bucket::topic_prefix(backup.cluster_id(), id);
    std::vector<std::string> keys;
    const std::array prefixes{backup.keys().topic(id), tiered};
    for (const std::string& prefix : prefixes) {
        CO_TRY(co_await backup.store().visit(
            prefix, [&](const auto& object) { keys.push_back(object.key); }));
    }
    for (const std::string& key : keys) {
        const std::string partition = key.substr(0, key.find('/', tiered.size()) + 1);
        const auto name = bucket::parse_key(partition, key);
        if (name && name->kind == bucket::ObjectKind::upload) {
            CO_TRY(co_await backup.store().remove(partition, {*name}));
        }
    }
    CO_TRY(co_await backup.store().remove_keys(keys));
    co_return keys.size();
}

}  // namespace

Job<std::vector<std::string>> purge_topic(Backup backup, std::string topic,
                                          std::shared_ptr<Progress> progress) {
    const auto cuts = CO_TRY(co_await backup.list_kept());
    const CutName last = CO_TRY(choose_cut(cuts, {.allows_partial = true}));
    const Cut newest = CO_TRY(co_await backup.load(last));
    const auto purged = CO_TRY(co_await backup.list_purged());
    const kafka::Uuid id = CO_TRY(topic_to_purge(newest, purged, topic));
    if (!purged.contains(id)) {
        CO_TRY(co_await mark_as_purged(backup, id));
    }
    const std::size_t removed = CO_TRY(co_await remove_objects_of(backup, id));
    PackErasure erasure{backup, {}, *progress};
    CO_TRY(co_await erase_from_packs(erasure));
    if (!erasure.unreadable.empty()) {
        co_return fail(
            Errc::malformed,
            fmt::format("the topic is erased, except from {} damaged packs. Delete those, "
                        "or wait until they leave the window: {}",
                        erasure.unreadable.size(), erasure.unreadable.front()));
    }
    co_return std::vector{
        fmt::format(
            "The records of the topic {} with the id {} are erased from all cuts. The purge has "
            "deleted {} and overwritten {}.",
            topic, id.to_string(), counted(removed, "object"),
            counted(erasure.changed_count, "pack")),
        std::string(
            "A bucket with versioning keeps the former versions until they are deleted too."),
        std::string(
            "If this cluster was restored from another one, the objects of that one may have the topic too.")};
}

}  // namespace millrace::broker::archive
