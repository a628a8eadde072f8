// What the controller's work for one link shares.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/link/copy/mirror_reports.h"
#include "broker/link/copy/mirror_writer.h"
#include "broker/link/partition/mirror_set.h"

namespace millrace::broker::link {

// The parts of a broker that work for all links. They outlive those below.
struct Controls {
    runtime::Runtime runtime;
    api::Services& services;
    const mirror::MirrorRecords& records;
    LinkStore& store;
    MirrorWriter& writer;
    MirrorReports& reports;
    api::BrokerClients& brokers;
    // Makes the controller compare the topic's floor of leader epochs with the one that it knows.
    std::function<void(const std::string& topic)> check_epoch_floor;
};

struct MirrorTopic {
    std::string name;
    std::shared_ptr<const mirror::MirrorRecord> record;
};

// The topics of a link that exist, in the order of their names.
std::vector<MirrorTopic> topics_of(const Controls& controls, std::string_view link);

struct LinkContext {
    const Controls& controls;
    std::string name;
    LinkRecord record;
    LinkSettings settings;
    // Null if the settings cannot be used on this broker. A failover needs none.
    std::unique_ptr<mirror::SourceClient> source = nullptr;
    std::optional<mirror::SourceMetadata> metadata = std::nullopt;  // the last that was read
    Instant metadata_at = {};

    std::vector<MirrorTopic> topics() const { return topics_of(controls, name); }
    bool has_fetching_topics() const;
    // Whether the cut-over of any topic has begun.
    bool is_promoting() const;
    TopicFacts facts_of(const MirrorTopic& topic) const;
    // Null unless the source was last seen with this very topic.
    const mirror::SourceMetadata::Topic* at_source(const MirrorTopic& topic) const;
};

// Returns an error that names the code, unless that is none.
Status check_code(std::int16_t error_code, const std::optional<std::string>& message = {});

}  // namespace millrace::broker::link
