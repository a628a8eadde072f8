#include "tests/sim/backup/window.h"

#include <fmt/format.h>

#include "broker/tier/format/layout.h"
#include "tests/sim/tier/history.h"

namespace millrace::sim::backup {

namespace {

constexpr Duration kSeveralWindows = 20s;

Status delete_all_records(Cluster& cluster, const Place& place) {
    return cluster.shared.eventually("the records are deleted",
                                     [&] { return cluster.admin.delete_records(place, -1); });
}

// But for the pins and the other notes, which have no content.
std::set<std::string> objects_of(const Cluster& cluster) {
    const std::string prefix =
        fmt::format("{}/{}", tier::kBucketPrefix, broker::bucket::cluster_prefix(cluster.id));
    std::set<std::string> keys;
    for (const auto& [key, bytes] : cluster.shared.bucket.objects) {
        if (key.starts_with(prefix) && !bytes.empty()) {
            keys.insert(key);
        }
    }
    return keys;
}

}  // namespace

Status verify_kept_cuts(Cluster& origin) {
    for (const Cut& cut : TRY(origin.list(origin.id)).cuts) {
        Command command = command_of(kafka::BackupAction::verify);
        command.cut = cut.number;
        command.allows_partial = true;
        const auto response = origin.insist(command);
        if (!response && cut.number >= TRY(origin.list(origin.id)).oldest.number) {
            return fail(response.error());
        }
        if (response && !response->faults.empty()) {
            return fail(Errc::conflict,
                        fmt::format("cut {} is damaged: {}", cut.number, response->faults.front()));
        }
    }
    return {};
}

Status check_pins(Restores& restores, Cluster& origin) {
    const Place ledger{link::kLedger, 0};
    Cluster& target = *TRY(restores.add_empty_cluster());
    TRY(origin.await_backup());
    origin.site.workload().is_writing = false;
    const Cut cut = TRY(origin.list(origin.id)).newest_whole;
    TRY(restores.restore_cut(origin, cut, target, [&]() -> Status {
        for (std::int32_t id = 1; id <= target.site.broker_count(); ++id) {
            origin.world.pause(target.site.broker(id), kSeveralWindows);
        }
        TRY(delete_all_records(origin, {link::kEvents, 0}));
        TRY(delete_all_records(origin, ledger));
        origin.world.run_for(kSeveralWindows);
        return {};
    }));
    const LogImage before = TRY(target.read_all()).at(ledger);
    origin.world.run_for(5s);
    for (const std::string& server : target.site.servers()) {  // they forget what they have cached
        origin.world.crash(server, CrashKind::process);
    }
    TRY(target.heal());
    if (TRY(target.read_all()).at(ledger).batches != before.batches) {
        return fail(Errc::conflict, "the restored cluster has lost tiered records");
    }
    target.destroy();
    std::set<std::string> owners;  // one command removes all pins of an owner
    for (const auto& pin : TRY(origin.list(origin.id)).pins) {
        owners.insert(pin.owner);
    }
    for (const std::string& owner : owners) {
        Command command = command_of(kafka::BackupAction::unpin);
        command.owner = owner;
        TRY(origin.insist(command));
    }
    return {};
}

Status check_nothing_unneeded(Cluster& origin) {
    BucketWorld& shared = origin.shared;
    TRY(origin.stop_writing());
    return shared.eventually("the bucket has only what a cut needs", [&]() -> Status {
        shared.world.run_for(3s);
        std::set<std::string> unread = objects_of(origin);
        shared.store_faults.intercept = [&](const runtime::HttpRequest& request) {
            if (request.method == "GET" && request.path.contains(tier::kBucketPrefix)) {
                unread.erase(request.path.substr(request.path.find(tier::kBucketPrefix)));
            }
            return std::nullopt;
        };
        const Status verified = verify_kept_cuts(origin);
        shared.store_faults.intercept = nullptr;
        if (!verified) {
            shared.world.violation(verified.error().message);
        }
        return unread.empty() ? Status{} : fail(Errc::busy, "nothing reads " + *unread.begin());
    });
}

}  // namespace millrace::sim::backup
