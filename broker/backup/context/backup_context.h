// What the parts of broker/backup share on one broker.
#pragma once

#include "broker/api/call/backups.h"
#include "broker/api/call/services.h"
#include "broker/backup/format/keyring.h"
#include "broker/drivers/broker_clients.h"
#include "broker/tier/service/tier_service.h"
#include "lib/jobs/signal.h"
#include "lib/jobs/turns.h"
#include "lib/runtime/life.h"

namespace millrace::broker::backup {

using archive::Shared;
using jobs::Future;
using jobs::Job;
using tier::setting_of;

// The kinds of BackupWork, with the bodies of the request and of the response.
enum class Work : std::int8_t {
    greet,    // the response has the fingerprints of the keys, with spaces between them
    hold,     // HoldOrder
    release,  // HoldOrder; it fails unless the hold has lasted
    report,   // HoldOrder, PositionReport
    upload,   // UploadOrders, UploadResults
    copy,     // CopyOrders, CopyReport
    doubt,    // PositionReport, with partitions whose tiered objects are damaged
    seal,
    unseal,
    leaving,   // it fails unless the broker is stopping
    last_cut,  // from a broker that is stopping to the controller
};

template <class Message>
Bytes body_of(const Message& message) {
    wire::Writer out;
    message.encode(out, 0);
    return out.take();
}

template <class Message>
Result<Message> message_in(BytesView body) {
    wire::Reader in(body);
    return Message::decode(in, 0);
}

struct BackupHooks {
    // See HistoryWatch::raise_epochs_above.
    std::function<void(std::int32_t epoch)> raise_epochs_above;
    // This broker must give out no producer id below this one.
    std::function<void(std::int64_t id)> set_lowest_producer_id;
    // See HistoryWatch::follow_bucket.
    std::function<void(std::int32_t epoch)> follow_bucket;
};

class BackupContext {
 public:
    BackupContext(const api::Peers& own_peers, api::Services& own_services,
                  const tier::TierService& own_tier, BackupHooks own_hooks)
        : peers(own_peers), services(own_services), tier(own_tier), hooks(std::move(own_hooks)) {}

    const api::Peers peers;
    api::Services& services;
    const tier::TierService& tier;
    const BackupHooks hooks;
    api::BackupFigures figures;
    archive::Keyring keyring{settings().secret, settings().former_secrets};
    // These two belong to restore/restore_source.h.
    std::optional<bucket::StoreAccess> source_store;
    std::map<std::string, std::weak_ptr<const archive::Cut>> restored_cuts;

    runtime::Loop& loop() const { return services.loop; }
    const settings::BackupSettings& settings() const { return services.config.values().backup; }
    std::int64_t now_ms() const { return loop().wall_now().millis; }

    // The store is opened at its first use. Errors of both: invalid_argument.
    Result<bucket::StoreAccess*> store();
    Result<archive::Backup> backup_of(const std::string& cluster_id);

    // Valid until the job waits. Errors: conflict (this broker does not lead it in that epoch).
    Result<replica::Partition*> led(const kafka::Uuid& topic_id, std::int32_t index,
                                    std::int32_t leader_epoch) const;
    // On the controller. A level that is as high already stays.
    Job<> raise_level(kafka::Feature feature, std::int16_t level) const;

 private:
    std::optional<bucket::StoreAccess> x_store;
};

}  // namespace millrace::broker::backup
