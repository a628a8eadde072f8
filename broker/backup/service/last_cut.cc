#include "broker/backup/service/last_cut.h"

#include <algorithm>

#include "lib/base/log.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kSealLease = 600s;
constexpr Duration kDrainTimeMax = 1s;
constexpr Duration kDrainPoll = 10ms;
constexpr Duration kControllerSearchMax = 1s;
constexpr Duration kControllerPoll = 100ms;

}  // namespace

Job<Bytes> LastCut::seal() {
    runtime::Loop& loop = x_context.loop();
    replica::ReplicaSet& replicas = x_context.services.replicas;
    const bool was_sealed = replicas.hold().is_sealed();
    replicas.hold().set_sealed(true);
    loop.cancel(std::exchange(x_lease, loop.run_after(kSealLease, [this] { unseal(); })));
    if (!was_sealed) {
        log_info("backup", "writes are refused for the last cut before a stop");
    }
    const auto is_busy = [](const replica::Partition* partition) {
        const log::PartitionLog& log = partition->log();
        return partition->leads() && !log.failed() &&
               log.config().mirror == log::MirrorRole::none &&
               log.high_watermark() < log.log_end_offset();
    };
    for (const Instant until = loop.now() + kDrainTimeMax;
         std::ranges::any_of(replicas.all(), is_busy);) {
        if (loop.now() >= until) {
            co_return fail(Errc::timed_out, "its last writes are not committed yet");
        }
        CO_TRY(co_await jobs::after(loop, kDrainPoll));
    }
    co_return Bytes();
}

void LastCut::unseal() {
    if (replica::Hold& hold = x_context.services.replicas.hold();
        hold.is_sealed() && !x_is_leaving) {
        hold.set_sealed(false);
        log_info("backup", "writes are accepted again");
    }
}

Future<kafka::BackupWorkResponse> LastCut::ask_controller() {
    const api::Services& services = x_context.services;
    const kafka::BackupWorkRequest request{.kind = std::to_underlying(Work::last_cut)};
    return Future<kafka::BackupWorkResponse>([&](const auto& done) {
        x_context.loop().run_after(x_time_left, [done] {
            done(fail(Errc::timed_out, "the controller or the bucket has not answered in time"));
        });
        if (services.metadata.controller_id() == services.broker_id) {
            services.backups->work(request, done);
        } else if (kafka::Client* client = x_clients.find(services.metadata.controller_id())) {
            client->send<kafka::BackupWorkRequest>(request, done);
        } else {
            done(fail(Errc::connection_lost, "no controller is known"));
        }
    });
}

// The controller may have just changed.
Job<> LastCut::await_cut() {
    runtime::Loop& loop = x_context.loop();
    for (const Instant until = loop.now() + kControllerSearchMax;;) {
        const Instant began = loop.now();
        const auto response = co_await ask_controller();
        x_time_left -= std::min(x_time_left, loop.now() - began);
        CO_TRY(co_await jobs::next_turn(loop));
        if (loop.now() >= until || (response && kafka::error_from_wire(response->error_code) !=
                                                    kafka::ErrorCode::not_controller)) {
            co_return CO_TRY(response).error_code == 0
                ? Status()
                : fail(Errc::conflict, response->error_message.value_or("it was refused"));
        }
        CO_TRY(co_await jobs::after(loop, kControllerPoll));
    }
}

// If all brokers are leaving, the controller seals them while it can still take a whole cut.
Job<> LastCut::announce() {
    x_is_leaving = true;
    return await_cut();
}

Job<> LastCut::finish() {
    if (std::ranges::none_of(x_context.services.replicas.all(), &replica::Partition::leads)) {
        co_return {};
    }
    const auto sealed = co_await seal();
    const Status taken = co_await await_cut();
    if (sealed && taken) {
        log_info("backup", "the last cut has all that this broker has acknowledged");
    } else {
        log_warning("backup", "there is no whole last cut: {}",
                    (taken ? sealed.error() : taken.error()).message);
    }
    co_return {};
}

}  // namespace millrace::broker::backup
