#include "broker/metadata/topic_writes.h"

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

zk::MultiOp put_op(std::string_view path, Bytes data, std::optional<std::int32_t> version) {
    if (version) {
        return zk::SetDataOp{std::string(path), std::move(data), *version};
    }
    return zk::CreateOp{std::string(path), std::move(data), zk::open_acl()};
}

std::vector<zk::MultiOp> creation_ops(const TopicPlan& plan, ConfigNode config_node) {
    const std::optional<std::int32_t> any_version =
        config_node == ConfigNode::present ? std::optional(zk::kAnyVersion) : std::nullopt;
    return {put_op(paths::config(paths::topic_entity(plan.name)), encode_config(plan.configs),
                   any_version),
            put_op(paths::topic(plan.name), encode(plan.record), std::nullopt)};
}

std::vector<zk::MultiOp> config_ops(const ConfigWrite& write) {
    return {
        put_op(paths::config(write.entity), encode_config(write.config), write.version),
        zk::CreateOp{std::string(paths::kConfigChangePrefix), encode_config_change(write.entity),
                     zk::open_acl(), zk::CreateMode::persistent_sequential}};
}

}  // namespace millrace::broker::controller
