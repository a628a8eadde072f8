// What the controller's work for one link shares.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/link/copy/mirror_reports.h"
#include "broker/link/copy/mirror_writer.h"
#include "broker/link/model/source_access.h"
#include "broker/link/partition/mirror_set.h"
#include "lib/kafka/admin/call.h"
#include "lib/kafka/links.h"

namespace millrace::broker::link {

namespace admin = kafka::admin;

// Puts the name of its code before the message of a refusal, which becomes busy if it may pass
// and conflict otherwise. Other errors stay as they are.
std::unexpected<Error> worded(const Error& error);
// Returns such an error, unless the code is none.
Status check_code(std::int16_t error_code, const std::optional<std::string>& message = {});

// The parts of a broker that work for all links. They outlive those below.
struct Controls {
    runtime::Runtime runtime;
    api::Services& services;
    const mirror::MirrorRecords& records;
    const Znodes& znodes;  // of this controller
    LinkStore& store;
    MirrorWriter& writer;
    MirrorReports& reports;
    api::BrokerClients& brokers;
    // Makes the controller compare the topic's floor of leader epochs with the one that it knows.
    std::function<void(const std::string& topic)> check_epoch_floor;
    const SourceAccess& access;

    Job<> change_links(LinkStore::Edit edit) const { return store.change(znodes, std::move(edit)); }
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
    // What differs from the source and stays so, by what was compared.
    std::map<std::string, std::vector<std::string>> differences = {};

    std::vector<MirrorTopic> topics() const { return topics_of(controls, name); }
    bool has_fetching_topics() const;
    // Whether the schemas were cut over, without an order to detach them.
    bool have_schemas_left() const;
    bool copies_grants() const {
        return (settings.copies_acls || settings.copies_quotas) && !record.is_paused &&
               !record.is_closed();
    }
    std::vector<std::string> all_differences() const;
    // Those whose planned cut-over has begun or is complete.
    std::set<std::string> promoted_topics() const;
    TopicFacts facts_of(const MirrorTopic& topic) const;
    // Null unless the source was last seen with this very topic.
    const mirror::SourceMetadata::Topic* at_source(const MirrorTopic& topic) const;
    // The mirrors that are not cut over, and for which the source shows no topic.
    std::vector<MirrorTopic> unmatched_topics() const;
    events::Asker asker() const { return controls.znodes.with_fence({"link " + name}); }

    template <class T>
    Future<T> ask_source(admin::Call<T> call) const {
        return Future<T>([&](const auto& done) {
            std::move(call)
                .retries(mirror::SourceClient::kRetriesMax)
                .send(source->cluster(), [done](Result<T> result) {
                    done(result ? std::move(result) : worded(result.error()));
                });
        });
    }
    // Leaves only the links by which the source has copied this cluster. It is empty for Kafka.
    Job<kafka::DescribeLinksResponse> ask_opposite_links(bool with_grants) const;
    Future<> alter_config(std::string entity, api::ConfigChanges changes) const;
};

}  // namespace millrace::broker::link
