#include "broker/backup/format/backup.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::archive {
namespace {

constexpr std::string_view kMarkerMagic = "MILLBKUP";
constexpr std::string_view kMetadataMagic = "MILLMETA";
constexpr std::uint64_t kMarkerBytesMax = 64 << 10;
// A chain is found backwards and applied forwards. What exceeds this is downloaded twice.
constexpr std::size_t kChainBytesHeld = 16 << 20;

Job<kafka::CutBody> head_of_cut(const Backup& backup, CutName name, SharedBytes bytes) {
    auto decoded = backup.store().compute<kafka::CutBody>(
        [bytes, name] { return decode_cut_head(bytes.view(), name); });
    co_return about_object(backup.keys().cut(name), co_await decoded);
}

Job<std::string> read_marker(bucket::StoreAccess& store, std::string key) {
    const SharedBytes bytes = CO_TRY(co_await store.get(key, kMarkerBytesMax));
    co_return CO_TRY(about_object(key, unwrap<kafka::BackupMarker>(kMarkerMagic, {}, bytes.view())))
        .cluster_id;
}

}  // namespace

// The name of a damaged marker is the id too, unless that has unusual letters.
Job<std::vector<std::string>> list_backups(bucket::StoreAccess& store) {
    std::vector<std::string> ids;
    CO_TRY(co_await store.visit(std::string(kMarkersPrefix),
                                [&](const auto& object) { ids.push_back(object.key); }));
    for (std::string& id : ids) {
        const auto read = co_await read_marker(store, id);
        if (!read && !is_damage(read.error()) && read.error().code != Errc::unsupported) {
            co_return fail(read.error());
        }
        id = read.value_or(std::string(last_part(id)));
        if (!read && is_damage(read.error())) {
            const Backup named(store, id);
            const auto cuts = CO_TRY(co_await named.list_cuts(named.keys().cuts()));
            id = cuts.empty() ? "" : id;  // a stray file
        }
    }
    std::erase(ids, "");
    std::ranges::sort(ids);
    co_return ids;
}

Job<> Backup::mark() const {
    if (CO_TRY(if_intact(co_await read_marker(*x_store, x_keys.marker())))) {
        co_return {};
    }
    const Bytes marker = wrap(kMarkerMagic, {}, kafka::BackupMarker{x_cluster_id});
    co_return co_await x_store->put(x_keys.marker(), SharedBytes(marker));
}

Job<std::vector<std::string>> Backup::list_names(std::string prefix) const {
    std::vector<std::string> names;
    CO_TRY(co_await x_store->visit(
        prefix, [&](const auto& object) { names.emplace_back(last_part(object.key)); }));
    co_return names;
}

Job<std::vector<CutName>> Backup::list_cuts(std::string prefix) const {
    std::vector<CutName> cuts;
    CO_TRY(co_await x_store->visit(prefix, [&](const object_store::Object& object) {
        const auto name = CutName::parse(last_part(object.key));
        if (name && x_keys.cut(*name) == object.key) {
            cuts.push_back(*name);
        }
    }));
    std::ranges::sort(cuts);
    co_return cuts;
}

Job<std::vector<CutName>> Backup::list_kept() const {
    CO_TRY(if_intact(co_await read_marker(*x_store, x_keys.marker())));
    auto cuts = CO_TRY(co_await list_cuts(x_keys.cuts()));
    const Window kept = CO_TRY(co_await window());
    std::erase_if(cuts, [&](const CutName& cut) { return !kept.keeps(cut.number); });
    co_return cuts;
}

Job<kafka::CutHeader> Backup::read_header(CutName name) const {
    const SharedBytes bytes = CO_TRY(co_await x_store->get(x_keys.cut(name), kCutBytesMax));
    kafka::CutBody head = CO_TRY(co_await head_of_cut(*this, name, bytes));
    co_return std::move(head.header);
}

Job<Cut> Backup::load(CutName name, TopicFilter wanted,
                      std::function<Job<>(const Cut&)> each) const {
    std::vector<std::pair<CutName, SharedBytes>> chain{{name, SharedBytes()}};
    for (std::size_t size = 0; !chain.back().first.is_full;) {
        const std::string key = x_keys.cut(chain.back().first);
        if (chain.size() == kChainLengthMax) {
            co_return about_object(key,
                                   Result<Cut>(fail(Errc::malformed, "its chain is too long")));
        }
        const SharedBytes bytes = CO_TRY(co_await x_store->get(key, kCutBytesMax));
        const auto head = CO_TRY(co_await head_of_cut(*this, chain.back().first, bytes));
        size += bytes.size();
        chain.back().second = size <= kChainBytesHeld ? bytes : SharedBytes();
        chain.emplace_back(*CutName::parse(head.parent), SharedBytes());
    }
    const auto cut = std::make_shared<Cut>();
    for (; !chain.empty(); chain.pop_back()) {
        const std::string key = x_keys.cut(chain.back().first);
        if (chain.back().second.empty()) {
            chain.back().second = CO_TRY(co_await x_store->get(key, kCutBytesMax));
        }
        auto applied = x_store->compute<void>([cut, wanted, link = chain.back()]() -> Status {
            return apply_cut(*cut, TRY(decode_cut(link.second.view(), link.first, wanted)));
        });
        CO_TRY(about_object(key, co_await applied));
        if (each) {
            CO_TRY(co_await each(*cut));
        }
    }
    co_return std::move(*cut);
}

Job<std::set<kafka::Uuid>> Backup::list_purged() const {
    const auto names = CO_TRY(co_await list_names(x_keys.purged()));
    std::set<kafka::Uuid> ids;
    for (const std::string& name : names) {
        if (const auto id = kafka::Uuid::parse(name)) {
            ids.insert(*id);
        }
    }
    co_return ids;
}

Job<Bytes> Backup::read_metadata(ObjectId id) const {
    const std::string key = x_keys.metadata() + id.to_string();
    const SharedBytes bytes = CO_TRY(co_await x_store->get(key, kCutBytesMax));
    const BytesView sealed =
        CO_TRY(about_object(key, bucket::open_envelope(bytes.view(), kMetadataMagic, id.stamp())));
    co_return Bytes(sealed.begin(), sealed.end());
}

Job<> Backup::write_metadata(ObjectId id, Bytes sealed) const {
    wire::Writer out = bucket::begin_envelope(kMetadataMagic, id.stamp());
    out.bytes(sealed);
    co_return co_await x_store->put(x_keys.metadata() + id.to_string(),
                                    SharedBytes(bucket::end_envelope(std::move(out))));
}

Job<std::vector<Pin>> Backup::list_pins() const {
    const auto names = CO_TRY(co_await list_names(x_keys.pins()));
    std::vector<Pin> pins;
    for (const std::string& name : names) {
        const auto pin = Pin::parse(name);
        if (!pin) {
            co_return fail(Errc::unsupported,
                           fmt::format("{}{} is no pin that this release can read; run the release "
                                       "that wrote it, or delete it",
                                       x_keys.pins(), name));
        }
        pins.push_back(*pin);
    }
    co_return pins;
}

Job<std::optional<CutName>> Backup::tiered_pin_of(std::string cluster_id) const {
    auto pins = CO_TRY(co_await list_pins());
    std::erase_if(pins, std::not_fn(&Pin::is_for_tiered));
    const Pin* pin = find_by(pins, bucket::cluster_directory(cluster_id), &Pin::owner);
    co_return pin == nullptr ? std::nullopt : std::optional(pin->cut);
}

Job<> Backup::write_pin(Pin pin) const {
    co_return co_await x_store->put(x_keys.pins() + pin.to_string(), {});
}

Job<> Backup::pin(Pin pin) const {
    CO_TRY(co_await write_pin(pin));
    if (const Window kept = CO_TRY(co_await window()); kept.keeps(pin.cut.number)) {
        co_return {};
    }
    CO_TRY(co_await unpin(pin));
    co_return fail(Errc::not_found, pin.cut.describe() + " has just left the window");
}

Job<> Backup::unpin(const Pin& pin) const {
    return x_store->remove_keys({x_keys.pins() + pin.to_string()});
}

Job<std::vector<Pin>> Backup::unpin_all(std::function<bool(const Pin&)> is_wanted) const {
    auto pins = CO_TRY(co_await list_pins());
    std::erase_if(pins, std::not_fn(is_wanted));
    for (const Pin& pin : pins) {
        CO_TRY(co_await unpin(pin));
    }
    co_return pins;
}

Job<> Backup::condemn(Window kept) const {
    const std::string own = kept.to_string();
    auto names = CO_TRY(co_await list_names(x_keys.condemned()));
    if (std::ranges::count(names, own) == 0) {
        CO_TRY(co_await x_store->put(x_keys.condemned() + own, {}));
    }
    // A listing that is under way may miss the new name, so the one before it stays.
    std::erase_if(names, [&](const std::string& name) { return name >= own; });
    std::ranges::sort(names);
    names.resize(std::max<std::size_t>(names.size(), 1) - 1);
    for (std::string& name : names) {
        name.insert(0, x_keys.condemned());
    }
    co_return co_await x_store->remove_keys(std::move(names));
}

Job<Window> Backup::window() const {
    const auto names = CO_TRY(co_await list_names(x_keys.condemned()));
    Window highest;
    for (const std::string& name : names) {
        highest = std::max(highest, Window::parse(name).value_or(Window()));
    }
    co_return highest;
}

}  // namespace millrace::broker::archive
