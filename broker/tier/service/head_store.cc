#include "broker/tier/service/head_store.h"

#include <fmt/format.h>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::tier {
namespace {

using controller::paths::kDeletedTopicSuffix;
using controller::paths::kTier;

constexpr int kWritesTriedMax = 16;  // the other writers are the replicas of one partition

std::string topic_path(const kafka::Uuid& id) {
    return fmt::format("{}/{}", kTier, id.to_string());
}

std::string head_path(const PartitionKey& key) {
    return fmt::format("{}/{}", topic_path(key.topic_id), key.id.partition.value());
}

std::unexpected<Error> znode_failure(const std::string& path, zk::ErrorCode error) {
    return fail(Errc::busy,
                fmt::format("the coordinators answered {} for {}", zk::name_of(error), path));
}

}  // namespace

void HeadStore::attach(zk::Client& client, server::CoordinatorReads& reads) {
    x_client = &client;
    x_reads = &reads;
    watch();
}

void HeadStore::detach() {
    x_client = nullptr;
    x_reads = nullptr;
    x_knows_topics = false;
    for (const auto& [number, refuse] : std::exchange(x_open, {})) {
        refuse();
    }
}

void HeadStore::watch() {
    if (x_reads == nullptr) {
        return;
    }
    const auto again = x_life.guard([this] { watch(); });
    const auto take = [this, again](const zk::Answer<zk::NodeChildren>& answer) {
        if (x_reads == nullptr) {
            return;
        }
        x_knows_topics = true;
        x_topics.clear();
        x_deleted_topics.clear();
        for (std::string_view name : answer.value.names) {
            const bool is_note = name.ends_with(kDeletedTopicSuffix);
            name.remove_suffix(is_note ? kDeletedTopicSuffix.size() : 0);
            if (const auto id = kafka::Uuid::parse(name)) {
                (is_note ? x_deleted_topics : x_topics).insert(*id);
            }
        }
        if (!answer.ok()) {  // only `exists` watches a znode that is not there
            x_reads->exists(std::string(kTier), again,
                            x_life.guard([this](const zk::Answer<zk::Stat>& stat) {
                                if (stat.ok()) {
                                    watch();
                                }
                            }));
        }
    };
    x_reads->get_children(std::string(kTier), again, x_life.guard(take));
}

// A client that is destroyed calls nobody, so detach answers for it.
template <class T, class Call>
Future<zk::Answer<T>> HeadStore::ask(Call call) {
    return Future<zk::Answer<T>>([&](const auto& done) {
        const auto refuse = [done] { done(zk::Answer<T>{zk::ErrorCode::session_expired}); };
        if (x_client == nullptr) {
            refuse();
            return;
        }
        x_open.emplace(++x_requests, refuse);
        call(x_life.guard([this, number = x_requests, done](zk::Answer<T> answer) {
            if (x_open.erase(number) > 0) {
                done(std::move(answer));
            }
        }));
    });
}

Job<HeadStore::Stored> HeadStore::read_stored(PartitionKey key) {
    const std::string path = head_path(key);
    const auto answer = CO_TRY(
        co_await ask<zk::NodeData>([&](const auto& then) { x_reads->get_data(path, {}, then); }));
    if (answer.error == zk::ErrorCode::no_node) {
        co_return Stored{};
    }
    if (!answer.ok()) {
        co_return znode_failure(path, answer.error);
    }
    auto head = bucket::decode_head(answer.value.data);
    if (!head && head.error().code == Errc::malformed) {
        head.error().message += "; delete it, and the next leader builds it again from the bucket";
        head.error().code = Errc::invalid_argument;
    }
    co_return Stored{CO_TRY(with_context("cannot read the znode " + path, std::move(head))),
                     answer.value.stat.version};
}

Job<std::optional<bucket::Head>> HeadStore::read(PartitionKey key) {
    co_return CO_TRY(co_await read_stored(std::move(key))).head;
}

// Returns false if the znode exists, or its parent does not.
Job<bool> HeadStore::create(std::string path, Bytes data) {
    const auto answer = CO_TRY(co_await ask<zk::Created>([&](const auto& then) {
        x_client->create(path, data, zk::open_acl(), zk::CreateMode::persistent, then);
    }));
    if (!answer.ok() && answer.error != zk::ErrorCode::node_exists &&
        answer.error != zk::ErrorCode::no_node) {
        co_return znode_failure(path, answer.error);
    }
    co_return answer.ok();
}

Job<bucket::Head> HeadStore::update(PartitionKey key, Edit edit) {
    const std::string path = head_path(key);
    for (int tries = 0; tries < kWritesTriedMax; ++tries) {
        const Stored stored = CO_TRY(co_await read_stored(key));
        bucket::Head head = stored.head.value_or(bucket::Head());
        CO_TRY(edit(head));
        const Bytes data = bucket::encode_head(head);
        if (!stored.head) {
            if (CO_TRY(co_await create(path, data))) {
                co_return head;
            }
            CO_TRY(co_await create(std::string(kTier), {}));
            CO_TRY(co_await create(topic_path(key.topic_id), to_bytes(key.id.topic)));
            continue;
        }
        const auto answer = CO_TRY(co_await ask<zk::Stat>(
            [&](const auto& then) { x_client->set_data(path, data, stored.version, then); }));
        if (answer.ok()) {
            co_return head;
        }
        if (answer.error != zk::ErrorCode::bad_version && answer.error != zk::ErrorCode::no_node) {
            co_return znode_failure(path, answer.error);
        }
    }
    co_return znode_failure(path, zk::ErrorCode::bad_version);
}

Job<> HeadStore::remove(PartitionKey key, bucket::Stamp owner) {
    const Stored stored = CO_TRY(co_await read_stored(key));
    if (!stored.head) {
        co_return {};
    }
    if (stored.head->owner != owner) {
        co_return fail(Errc::conflict, "another leader has taken over");
    }
    const std::string path = head_path(key);
    const auto answer = CO_TRY(co_await ask<zk::Nothing>(
        [&](const auto& then) { x_client->remove(path, stored.version, then); }));
    co_return answer.ok() ? Status() : znode_failure(path, answer.error);
}

// A znode that is gone or has children is no error.
Job<> HeadStore::remove_node(std::string path) {
    const auto answer = CO_TRY(co_await ask<zk::Nothing>(
        [&](const auto& then) { x_client->remove(path, zk::kAnyVersion, then); }));
    const bool is_done = answer.ok() || answer.error == zk::ErrorCode::no_node ||
                         answer.error == zk::ErrorCode::not_empty;
    co_return is_done ? Status() : znode_failure(path, answer.error);
}

Job<> HeadStore::remove_empty_topic(kafka::Uuid id) {
    return remove_node(topic_path(id));
}

Job<> HeadStore::remove_deleted_topic(kafka::Uuid id) {
    const std::string path = topic_path(id);
    const auto heads = CO_TRY(co_await ask<zk::NodeChildren>(
        [&](const auto& then) { x_reads->get_children(path, {}, then); }));
    if (!heads.ok() && heads.error != zk::ErrorCode::no_node) {
        co_return znode_failure(path, heads.error);
    }
    for (const std::string& name : heads.value.names) {
        CO_TRY(co_await remove_node(fmt::format("{}/{}", path, name)));
    }
    CO_TRY(co_await remove_node(path));
    co_return co_await remove_node(path + std::string(kDeletedTopicSuffix));
}

}  // namespace millrace::broker::tier
