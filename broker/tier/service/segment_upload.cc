#include "broker/tier/service/segment_upload.h"

#include <fmt/format.h>

#include <deque>

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kPartsInFlight = 2;

using Export = std::shared_ptr<SegmentExport>;

Job<> prepare_state(Catalog& catalog, Export source, std::int64_t offset) {
    const std::int64_t last = source->segment().end_offset - 1;
    const auto has_state = std::make_shared<bool>(false);
    const auto read = [source, has_state](log::LogView& view) -> Status {
        *has_state = TRY(source->read_state(view));
        return {};
    };
    CO_TRY(co_await catalog.look_up({.first_offset = offset, .last_offset = last}, read));
    if (*has_state) {
        co_return {};
    }
    const auto rebuild = [source](log::LogView& view) { return source->rebuild_state(view); };
    co_return co_await catalog.look_up(
        {.last_offset = last, .is_large = true, .with_aborted = true}, rebuild);
}

Job<SharedBytes> read_part(Catalog& catalog, Export source) {
    const std::int64_t offset = source->segment().base_offset;
    const std::int64_t last = source->segment().end_offset - 1;
    const auto part = std::make_shared<SharedBytes>();
    const auto read = [source, part](log::LogView& view) -> Status {
        *part = TRY(source->next_part(view));
        return {};
    };
    CO_TRY(co_await catalog.look_up({.first_offset = offset, .last_offset = last, .is_large = true},
                                    read));
    TierContext& context = catalog.context();
    CO_TRY(co_await context.copy_pace.admit(part->size(), context.settings.copy_rate));
    co_return std::move(*part);
}

Job<> upload_in_parts(Catalog& catalog, Export source, std::string key, SharedBytes part) {
    object_store::Store& store = catalog.context().store.store();
    const auto upload = CO_TRY(co_await Future<object_store::Upload>(
        [&](const auto& done) { store.begin_upload(key, done); }));
    std::deque<Future<object_store::Part>> in_flight;
    std::vector<object_store::Part> parts;
    for (std::uint32_t number = 1;; ++number) {
        in_flight.emplace_back([&](const auto& done) {
            store.put_part(upload, number, std::exchange(part, {}), done);
        });
        const bool is_last = source->is_done();
        if (!is_last) {
            part = CO_TRY(co_await read_part(catalog, source));
        }
        while (in_flight.size() > (is_last ? 0 : kPartsInFlight - 1)) {
            Future<object_store::Part> oldest = std::move(in_flight.front());
            in_flight.pop_front();
            parts.push_back(CO_TRY(co_await oldest));
        }
        if (is_last) {
            break;
        }
    }
    co_return co_await Future<>(
        [&](const auto& done) { store.complete_upload(upload, std::move(parts), done); });
}

}  // namespace

Job<Uploaded> upload_segment(Catalog& catalog, SegmentExport::Source source, bucket::Stamp stamp) {
    StoreAccess& store = catalog.context().store;
    const std::int64_t offset = source.first_offset;
    const auto exported = std::make_shared<SegmentExport>(std::move(source), stamp);
    const std::string key = bucket::key_of(catalog.prefix(), exported->segment().name());
    CO_TRY(co_await prepare_state(catalog, exported, offset));
    SharedBytes part = CO_TRY(co_await read_part(catalog, exported));
    const bool has_parts = !exported->is_done();
    if (has_parts) {
        // Some stores find an unfinished upload only by its exact key, which this object tells.
        const bucket::ObjectName mark{bucket::ObjectKind::upload, stamp, offset};
        CO_TRY(co_await store.put(bucket::key_of(catalog.prefix(), mark), {}));
        CO_TRY(co_await upload_in_parts(catalog, exported, key, std::move(part)));
    } else {
        CO_TRY(co_await store.put(key, std::move(part)));
    }
    const std::uint64_t size = CO_TRY(co_await store.size_of(key));
    if (size != exported->segment().object_bytes()) {
        co_return fail(Errc::malformed,
                       fmt::format("the store has {} bytes of {}, and {} were uploaded", size, key,
                                   exported->segment().object_bytes()));
    }
    co_return Uploaded{exported->segment(), has_parts};
}

}  // namespace millrace::broker::tier
