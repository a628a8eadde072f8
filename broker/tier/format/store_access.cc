#include "broker/tier/format/store_access.h"

#include "lib/base/collections.h"

namespace millrace::broker::bucket {
namespace {

// Only a wrong checksum shows that records are corrupt, and an answer that is not understood does not.
auto as_read_error(const auto& done) {
    return [done](auto read) {
        if (!read && read.error().code == Errc::malformed) {
            read.error().code = Errc::connection_lost;
        }
        done(std::move(read));
    };
}

}  // namespace

Future<> StoreAccess::put(const std::string& key, SharedBytes body) {
    return Future<>([&](const auto& done) { x_store->put(key, std::move(body), done); });
}

Future<SharedBytes> StoreAccess::get(const std::string& key, std::uint64_t bytes_max) {
    return Future<SharedBytes>(
        [&](const auto& done) { x_store->get(key, bytes_max, as_read_error(done)); });
}

Future<SharedBytes> StoreAccess::get_range(const std::string& key, object_store::Range range) {
    return Future<SharedBytes>(
        [&](const auto& done) { x_store->get_range(key, range, as_read_error(done)); });
}

Future<object_store::Listing> StoreAccess::list(const std::string& prefix,
                                                const std::string& token) {
    return Future<object_store::Listing>(
        [&](const auto& done) { x_store->list(prefix, token, done); });
}

Future<std::uint64_t> StoreAccess::size_of(const std::string& key) {
    return Future<std::uint64_t>(
        [&](const auto& done) { x_store->size_of(key, as_read_error(done)); });
}

Job<Bytes> StoreAccess::read_state(std::string key, RemoteSegment segment) {
    const SharedBytes bytes =
        CO_TRY(co_await get_range(key, {segment.bytes + segment.index_bytes, segment.state_bytes}));
    co_return about_object(key, decode_state(bytes.view(), segment.stamp));
}

Future<> StoreAccess::check_blocks(const SharedBytes& bytes, std::vector<Block> blocks) {
    return compute<void>([bytes, all = std::move(blocks)]() -> Status {
        for (const Block& one : all) {
            TRY(check_block(one, bytes.view().subspan(one.position - all[0].position, one.size)));
        }
        return {};
    });
}

Job<> StoreAccess::remove(const std::string& partition_prefix,
                          const std::vector<ObjectName>& names) {
    return remove_keys(to_vector<std::string>(names, std::bind_front(key_of, partition_prefix)));
}

Job<> StoreAccess::remove_keys(std::vector<std::string> keys) {
    for (const std::string& key : keys) {
        const std::string partition = key.substr(0, key.rfind('/', key.rfind('/') - 1) + 1);
        if (const auto name = parse_key(partition, key); name && name->kind == ObjectKind::upload) {
            const auto of =
                key_of(partition, {ObjectKind::segment, name->stamp, name->base_offset});
            CO_TRY(co_await Future<>([&](const auto& done) { x_store->abort_uploads(of, done); }));
        }
    }
    for (std::span<const std::string> left = keys; !left.empty();) {
        const auto some = left.first(std::min(left.size(), object_store::kRemovedAtOnceMax));
        left = left.subspan(some.size());
        CO_TRY(co_await Future<>(
            [&](const auto& done) { x_store->remove({some.begin(), some.end()}, done); }));
    }
    co_return {};
}

Job<> StoreAccess::visit(std::string prefix,
                         std::function<void(const object_store::Object&)> visitor) {
    std::string token;
    do {
        const auto page = CO_TRY(co_await list(prefix, token));
        std::ranges::for_each(page.objects, visitor);
        token = page.next;
    } while (!token.empty());
    co_return {};
}

}  // namespace millrace::broker::bucket
