#include "broker/backup/context/control_context.h"

#include <fmt/format.h>

#include "lib/kafka/admin/disk_survey.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kQuickCallTime = 2s;
constexpr Duration kCopyCallTime = 10s;
constexpr Duration kUploadCallTime = 120s;
constexpr Duration kLivenessCheck = 1s;

Result<Bytes> body_in(Result<kafka::BackupWorkResponse> response) {
    if (response && response->error_code != 0) {
        const auto name = kafka::name_of(kafka::error_from_wire(response->error_code));
        return fail(Errc::conflict, response->error_message.value_or(std::string(name)));
    }
    return TRY(std::move(response)).body;
}

}  // namespace

ControlContext::ControlContext(BackupContext& own_broker, RecordWatch& own_watch, Znodes own_znodes)
    : broker(own_broker),
      watch(own_watch),
      znodes(std::move(own_znodes)),
      x_quick(api::with_timeouts(broker.peers, kQuickCallTime), "backup-holds"),
      x_uploads(api::with_timeouts(broker.peers, kUploadCallTime), "backup-uploads"),
      x_copies(api::with_timeouts(broker.peers, kCopyCallTime), "backup-copies") {}

bool ControlContext::wants_cuts() const {
    const bool has_ended =
        services.features.is_being_lowered(kafka::Feature::backup) ||
        (watch.value().was_ended && !services.features.has(kafka::Feature::backup));
    return broker.settings().is_enabled && !(broker.settings().ends_with_level && has_ended);
}

void ControlContext::fail_when_gone(std::int32_t broker_id, const std::weak_ptr<Done>& waiting) {
    broker.loop().run_after(kLivenessCheck, x_life.guard([this, broker_id, waiting] {
        const auto done = waiting.lock();
        if (done != nullptr && services.metadata.is_alive(broker_id)) {
            fail_when_gone(broker_id, waiting);
        } else if (done != nullptr) {
            (*done)(fail(Errc::connection_lost, "it has left the cluster"));
        }
    }));
}

// The call begins in a later turn, because a client must not be found from the callback of one.
Future<Bytes> ControlContext::call(std::int32_t broker_id, Work kind, Bytes body) {
    kafka::BackupWorkRequest request{x_controller_epoch, std::to_underlying(kind), std::move(body)};
    const auto send = [this, broker_id, kind](kafka::BackupWorkRequest sent, Done then) {
        const auto done = std::make_shared<Done>(std::move(then));
        const auto answer = [done](Result<kafka::BackupWorkResponse> response) {
            (*done)(body_in(std::move(response)));
        };
        api::BrokerClients& clients = kind == Work::upload                       ? x_uploads
                                      : kind == Work::copy || kind == Work::seal ? x_copies
                                                                                 : x_quick;
        if (broker_id == services.broker_id) {
            services.backups->work(sent, answer);
        } else if (kafka::Client* client = clients.find(broker_id)) {
            client->send<kafka::BackupWorkRequest>(std::move(sent), answer);
            fail_when_gone(broker_id, done);
        } else {
            answer(fail(Errc::connection_lost, "it is not running"));
        }
    };
    return Future<Bytes>([&](const auto& done) {
        auto task = x_life.guard([send, request = std::move(request), done]() mutable {
            send(std::move(request), done);
        });
        broker.loop().post(std::move(task));
    });
}

Job<std::int64_t> ControlContext::room_of(std::int32_t broker_id) {
    CO_TRY(co_await jobs::next_turn(broker.loop()));
    kafka::Client* client = x_copies.find(broker_id);
    if (client == nullptr) {
        co_return fail(Errc::connection_lost, "it is not running");
    }
    auto call = kafka::admin::describe_log_dirs(kafka::BrokerId(broker_id),
                                                kafka::admin::Partitions(), true);
    const auto directories = CO_TRY(co_await Future<kafka::admin::LogDirectories>(
        [&](const auto& done) { std::move(call).send(*client, done); }));
    const auto room = kafka::DiskSurvey::room_in(directories);
    co_return room ? Result<std::int64_t>(*room) : fail(Errc::unsupported, "its room is unknown");
}

}  // namespace millrace::broker::backup
