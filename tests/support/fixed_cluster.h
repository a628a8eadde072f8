// The topics and settings that a group coordinator sees in a test.
#pragma once

#include <map>
#include <string>

#include "broker/group/modern_group.h"

namespace millrace::broker::group::testing {

class FixedCluster final : public ClusterView {
 public:
    // Creates a topic or changes its size, and returns its id. Ids rise in the order of creation.
    kafka::Uuid set_topic(const std::string& name, std::int32_t partitions) {
        TopicFacts& facts = x_topics[name];
        ++x_version;
        if (facts.id.is_zero()) {
            facts.id.bytes[14] = static_cast<std::byte>(x_version >> 8);
            facts.id.bytes[15] = static_cast<std::byte>(x_version);
        }
        facts.partitions = partitions;
        return facts.id;
    }
    void delete_topic(const std::string& name) {
        x_topics.erase(name);
        ++x_version;
    }

    bool knows_topics() const override { return has_topics; }
    std::uint64_t topics_version() const override { return x_version; }
    std::optional<TopicFacts> topic(std::string_view name) const override {
        ++lookups;
        const auto found = x_topics.find(name);
        return found == x_topics.end() ? std::nullopt : std::optional(found->second);
    }
    const std::string* topic_name(const kafka::Uuid& id) const override {
        for (const auto& [name, facts] : x_topics) {
            if (facts.id == id) {
                return &name;
            }
        }
        return nullptr;
    }
    const GroupConfigs& configs() const override { return settings; }
    bool has_consumer_groups() const override { return is_raised; }
    bool is_retention_held() const override { return is_held; }

    GroupConfigs settings;
    bool has_topics = true;
    bool is_raised = false;
    bool is_held = false;
    mutable std::size_t lookups = 0;

 private:
    std::map<std::string, TopicFacts, std::less<>> x_topics;
    std::uint64_t x_version = 0;
};

}  // namespace millrace::broker::group::testing
