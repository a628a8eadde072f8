#include "broker/tier/service/head_store.h"

#include <fmt/format.h>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::tier {
namespace {

using controller::paths::kDeletedTopicSuffix;
using controller::paths::kTier;
using server::Znodes;

std::string topic_path(const kafka::Uuid& id) {
    return fmt::format("{}/{}", kTier, id.to_string());
}

std::string head_path(const PartitionKey& key) {
    return fmt::format("{}/{}", topic_path(key.topic_id), key.id.partition.value());
}

Result<std::optional<bucket::Head>> head_in(const Znodes::Node& node, const std::string& path) {
    if (!node) {
        return std::nullopt;
    }
    auto head = bucket::decode_head(node->data);
    if (!head && head.error().code == Errc::malformed) {
        head.error().message += "; delete it, and the next leader builds it again from the bucket";
        head.error().code = Errc::invalid_argument;
    }
    return TRY(with_context("cannot read the znode " + path, std::move(head)));
}

}  // namespace

void HeadStore::attach() {
    if (x_znodes.is_attached() && !std::exchange(x_is_attached, true)) {
        watch();
    }
}

void HeadStore::watch() {
    if (!x_is_attached) {
        return;
    }
    const auto again = x_life.guard([this] { watch(); });
    const auto take = [this, again](const zk::Answer<zk::NodeChildren>& answer) {
        if (!x_is_attached) {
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
            x_znodes.reads()->exists(std::string(kTier), again,
                                     x_life.guard([this](const zk::Answer<zk::Stat>& stat) {
                                         if (stat.ok()) {
                                             watch();
                                         }
                                     }));
        }
    };
    x_znodes.reads()->get_children(std::string(kTier), again, x_life.guard(take));
}

Job<std::optional<bucket::Head>> HeadStore::read(PartitionKey key) {
    const std::string path = head_path(key);
    const Znodes::Node node = CO_TRY(co_await x_znodes.get(path));
    co_return head_in(node, path);
}

Job<bucket::Head> HeadStore::update(PartitionKey key, Edit edit) {
    const std::string path = head_path(key);
    bucket::Head head;
    const auto change = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        head = TRY(head_in(node, path)).value_or(bucket::Head());
        TRY(edit(head));
        return server::put(path, node, bucket::encode_head(head));
    };
    const server::ChangeOptions options{
        .parents = {{.path = std::string(kTier)},
                    {.path = topic_path(key.topic_id), .data = to_bytes(key.id.topic)}}};
    CO_TRY(co_await x_znodes.change(path, change, options));
    co_return head;
}

// It is not repeated: a replica that has written the head meanwhile may rely on the bucket again.
Job<> HeadStore::remove(PartitionKey key, bucket::Stamp owner) {
    const std::string path = head_path(key);
    const Znodes::Node node = CO_TRY(co_await x_znodes.get(path));
    const auto head = CO_TRY(head_in(node, path));
    if (!head) {
        co_return {};
    }
    if (head->owner != owner) {
        co_return fail(Errc::conflict, "another leader has taken over");
    }
    co_return co_await x_znodes.write(Znodes::Ops(1, zk::DeleteOp{path, node->stat.version}));
}

Job<bucket::Roll> HeadStore::read_roll() {
    CO_TRY(co_await x_znodes.sync());
    const Znodes::Node node = CO_TRY(co_await x_znodes.get(std::string(kTier)));
    co_return bucket::decode_roll(server::data_of(node));
}

Job<controller::ConfigMap> HeadStore::read_defaults() {
    const Znodes::Node node = CO_TRY(
        co_await x_znodes.get(controller::paths::config(controller::paths::kAllBrokersEntity)));
    co_return node ? controller::decode_config(server::data_of(node)) : controller::ConfigMap();
}

Job<bucket::Roll> HeadStore::update_roll(std::function<void(bucket::Roll&)> edit) {
    bucket::Roll roll;
    const auto change = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        const bucket::Roll stored = roll = bucket::decode_roll(server::data_of(node));
        edit(roll);
        return roll == stored ? Znodes::Ops() : server::put(kTier, node, bucket::encode_roll(roll));
    };
    CO_TRY(co_await x_znodes.change(std::string(kTier), change));
    co_return roll;
}

Job<> HeadStore::remove_empty_topic(kafka::Uuid id) {
    const Znodes znodes = x_znodes.as_controller();
    co_return co_await znodes.remove(topic_path(id));
}

Job<> HeadStore::remove_deleted_topic(kafka::Uuid id) {
    const Znodes znodes = x_znodes.as_controller();
    const std::string path = topic_path(id);
    const std::vector<std::string> heads = CO_TRY(co_await znodes.children(path));
    for (const std::string& name : heads) {
        CO_TRY(co_await znodes.remove(fmt::format("{}/{}", path, name)));
    }
    CO_TRY(co_await znodes.remove(path));
    co_return co_await znodes.remove(path + std::string(kDeletedTopicSuffix));
}

}  // namespace millrace::broker::tier
