#include "coordinator/backup/snapshot_bucket.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/log.h"

namespace millrace::coordinator::backup {

using jobs::Future;
using jobs::Job;

static_assert(kChunkBytes >= object_store::kPartBytesMin);

bool is_unusable(const Error& error) {
    return error.code == Errc::not_found || error.code == Errc::malformed ||
           error.code == Errc::unsupported || error.code == Errc::conflict;
}

SnapshotBucket::SnapshotBucket(const runtime::Runtime& runtime,
                               std::unique_ptr<object_store::Store> store, std::string secret)
    : x_runtime(runtime),
      x_store(std::move(store)),
      x_secret(std::move(secret)),
      x_thread(runtime.disk.new_group("backup", 1)),
      x_lane(runtime.disk.new_lane_in(x_thread)),
      x_closer(runtime.disk, x_thread) {}

template <class T>
Future<T> SnapshotBucket::off_loop(std::function<Result<T>()> work) {
    return Future<T>([&](const auto& done) {
        const auto result = std::make_shared<Result<T>>();
        x_runtime.disk.submit(
            x_lane, [result, work = std::move(work)] { *result = work(); },
            [result, done] { done(std::move(*result)); });
    });
}

Future<SnapshotBucket::OpenFile> SnapshotBucket::open(const std::string& path,
                                                      runtime::OpenMode mode) {
    return Future<OpenFile>([&](const auto& done) {
        const auto file = std::make_shared<std::unique_ptr<runtime::File>>();
        const auto size = std::make_shared<Result<std::uint64_t>>();
        const auto work = [&files = x_runtime.files, path, mode, file]() -> Result<std::uint64_t> {
            std::unique_ptr<runtime::File> opened = TRY(files.open(path, mode));
            const std::uint64_t bytes = TRY(opened->size());
            *file = std::move(opened);
            return bytes;
        };
        x_runtime.disk.submit(
            x_lane, [size, work] { *size = work(); }, x_life.guard([this, file, size, done] {
                done(*size ? Result<OpenFile>(OpenFile{x_closer.share(std::move(*file)), **size})
                           : fail(size->error()));
            }));
    });
}

void SnapshotBucket::remove_file(std::string path) {
    x_runtime.disk.submit(
        x_lane,
        [&files = x_runtime.files, path = std::move(path)] {
            const Status removed = files.remove(path);
            if (!removed && removed.error().code != Errc::not_found) {
                log_warning("backup", "{}", removed.error().message);
            }
        },
        nullptr);
}

Job<std::string> SnapshotBucket::sealing_key(std::uint64_t ensemble) {
    if (x_key.empty() || x_key_ensemble != ensemble) {
        x_key = CO_TRY(co_await off_loop<std::string>(
            [secret = x_secret, ensemble] { return derive_sealing_key(secret, ensemble); }));
        x_key_ensemble = ensemble;
    }
    co_return x_key;
}

Job<Catalog> SnapshotBucket::list(std::string name) {
    Catalog catalog(std::move(name));
    std::string token;
    do {
        object_store::Listing page = CO_TRY(co_await Future<object_store::Listing>(
            [&](const auto& done) { x_store->list(prefix_of(catalog.name()), token, done); }));
        for (const object_store::Object& object : page.objects) {
            catalog.add(object);
        }
        token = std::move(page.next);
    } while (!token.empty());
    co_return catalog;
}

Job<Bytes> SnapshotBucket::sealed_chunk(OpenFile source, SnapshotId id, std::uint32_t number) {
    const std::string key = CO_TRY(co_await sealing_key(id.ensemble));
    co_return co_await off_loop<Bytes>([key, source, id, number]() -> Result<Bytes> {
        const std::uint64_t position = std::uint64_t{number} * kChunkBytes;
        Bytes data(std::min<std::uint64_t>(kChunkBytes, source.size - position));
        if (TRY(source.file->read_at(position, data)) != data.size()) {
            return fail(Errc::io_error, "the snapshot's file has shrunk during its upload");
        }
        const bool is_last = position + data.size() == source.size;
        return seal_chunk(key, {.snapshot = id, .number = number, .is_last = is_last}, data);
    });
}

Future<> SnapshotBucket::put(const std::string& object, Bytes body) {
    return Future<>(
        [&](const auto& done) { x_store->put(object, SharedBytes(std::move(body)), done); });
}

Job<std::uint64_t> SnapshotBucket::put_whole(std::string object, OpenFile source, SnapshotId id) {
    Bytes chunk = CO_TRY(co_await sealed_chunk(std::move(source), id, 0));
    const std::uint64_t size = chunk.size();
    CO_TRY(co_await put(object, std::move(chunk)));
    co_return size;
}

Job<std::uint64_t> SnapshotBucket::put_in_parts(std::string object, OpenFile source,
                                                SnapshotId id) {
    const object_store::Upload upload = CO_TRY(co_await Future<object_store::Upload>(
        [&](const auto& done) { x_store->begin_upload(object, done); }));
    std::vector<object_store::Part> parts;
    std::uint64_t size = 0;
    for (std::uint32_t number = 0; std::uint64_t{number} * kChunkBytes < source.size; ++number) {
        const SharedBytes chunk(CO_TRY(co_await sealed_chunk(source, id, number)));
        size += chunk.size();
        object_store::Part part = CO_TRY(co_await Future<object_store::Part>(
            [&](const auto& done) { x_store->put_part(upload, number + 1, chunk, done); }));
        parts.push_back(std::move(part));
    }
    CO_TRY(co_await Future<>(
        [&](const auto& done) { x_store->complete_upload(upload, std::move(parts), done); }));
    co_return size;
}

Job<> SnapshotBucket::upload(Catalog& catalog, SnapshotId id, std::string path) {
    const OpenFile source = CO_TRY(co_await open(path, runtime::OpenMode::read));
    const std::string object = key_of(catalog.name(), id, kSnapshotSuffix);
    const bool has_parts = source.size > kChunkBytes;
    const Result<std::uint64_t> size =
        co_await (has_parts ? put_in_parts(object, source, id) : put_whole(object, source, id));
    if (!size && has_parts) {
        // The error of the upload is the one to report.
        (void)co_await Future<>([&](const auto& done) { x_store->abort_uploads(object, done); });
    }
    if (!size) {
        co_return fail(size.error());
    }
    catalog.add({.key = object, .size = *size});
    co_return co_await put(key_of(catalog.name(), id, kReceiptSuffix), {});
}

Job<SharedBytes> SnapshotBucket::get(std::string object, object_store::Range range,
                                     std::uint64_t size) {
    if (range.position + range.size > size) {
        co_return fail(Errc::malformed,
                       fmt::format("it is short: it ends within a chunk, at byte {}", size));
    }
    co_return co_await Future<SharedBytes>(
        [&](const auto& done) { x_store->get_range(object, range, done); });
}

Job<> SnapshotBucket::read_chunks(std::string object, std::uint64_t size, SnapshotId id,
                                  std::shared_ptr<runtime::File> target) {
    const std::string key = CO_TRY(co_await sealing_key(id.ensemble));
    std::uint64_t position = 0;
    std::uint64_t written = 0;
    for (ChunkPlace place{.snapshot = id}; !place.is_last; ++place.number) {
        const SharedBytes header =
            CO_TRY(co_await get(object, {position, kChunkHeaderBytes}, size));
        const std::size_t length = CO_TRY(read_chunk_header(key, header.view()));
        position += kChunkHeaderBytes;
        const SharedBytes sealed = CO_TRY(co_await get(object, {position, length}, size));
        position += length;
        place.is_last = position == size;
        written = CO_TRY(co_await off_loop<std::uint64_t>(
            [key, place, sealed, target, written]() -> Result<std::uint64_t> {
                const Bytes data = TRY(open_chunk(key, place, sealed.view()));
                TRY(target ? target->write_at(written, data) : Status());
                return written + data.size();
            }));
    }
    co_return {};
}

Job<> SnapshotBucket::read(const Catalog& catalog, SnapshotId id, std::string path) {
    const std::string object = key_of(catalog.name(), id, kSnapshotSuffix);
    const std::string what = fmt::format("cannot read {}/{}", x_store->name(), object);
    const std::optional<std::uint64_t> size = catalog.snapshots().at(id);
    if (!size) {
        co_return fail(Errc::not_found, what + ": it is missing, and only its receipt is left");
    }
    OpenFile target;
    if (!path.empty()) {
        target = CO_TRY(co_await open(path, runtime::OpenMode::truncate));
    }
    co_return with_context(what, co_await read_chunks(object, *size, id, target.file));
}

// The receipts go first, so that no snapshot seems to be missing.
Job<> SnapshotBucket::remove(Catalog& catalog, std::vector<SnapshotId> ids) {
    for (const std::string_view suffix : {kReceiptSuffix, kSnapshotSuffix}) {
        for (std::size_t next = 0; next < ids.size();) {
            std::vector<std::string> keys;
            for (; next < ids.size() && keys.size() < object_store::kRemovedAtOnceMax; ++next) {
                keys.push_back(key_of(catalog.name(), ids[next], suffix));
            }
            CO_TRY(co_await Future<>(
                [&](const auto& done) { x_store->remove(std::move(keys), done); }));
        }
    }
    for (const SnapshotId& id : ids) {
        catalog.remove(id);
    }
    co_return {};
}

}  // namespace millrace::coordinator::backup
