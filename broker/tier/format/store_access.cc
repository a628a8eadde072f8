#include "broker/tier/format/store_access.h"

namespace millrace::broker::bucket {
namespace {

// Only a wrong checksum shows that records are corrupt, and an answer that is not understood does not.
auto as_read_error(const auto& done) {
    return [done](Result<SharedBytes> read) {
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

Job<> StoreAccess::remove(std::string partition_prefix, std::vector<ObjectName> names) {
    std::vector<std::string> keys;
    for (const ObjectName& name : names) {
        if (name.kind == ObjectKind::upload) {
            const std::string key =
                key_of(partition_prefix, {ObjectKind::segment, name.stamp, name.base_offset});
            CO_TRY(co_await Future<>([&](const auto& done) { x_store->abort_uploads(key, done); }));
        }
        keys.push_back(key_of(partition_prefix, name));
    }
    co_return co_await remove_keys(std::move(keys));
}

Job<> StoreAccess::remove_keys(std::vector<std::string> keys) {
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
