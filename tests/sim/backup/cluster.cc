#include "tests/sim/backup/cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lib/kafka/configs.h"
#include "lib/kafka/topic_name.h"
#include "tests/sim/sim_inode.h"
#include "tests/sim/tier/history.h"

namespace millrace::sim::backup {

namespace {

std::map<std::string, std::string> settings_of(BucketWorld& shared, const Role& role) {
    Random& random = shared.world.random();
    std::map<std::string, std::string> own = shared.bucket.settings(tier::kBucketPrefix);
    own["remote.log.storage.system.enable"] = "true";
    own["remote.log.manager.task.interval.ms"] = tier::draw_from(random, {"200", "1000"});
    own["millrace.tier.delete.delay.ms"] = tier::draw_from(random, {"100", "1000"});
    own["log.retention.check.interval.ms"] = "1000";
    own["log.cleaner.backoff.ms"] = tier::draw_from(random, {"100", "500"});
    own["millrace.backup.secret"] = role.secret;
    own["millrace.restore.expected"] = role.expects_restore ? "true" : "false";
    if (role.interval > 0s) {
        own["millrace.backup.enable"] = "true";
        own["millrace.backup.interval.ms"] = std::to_string(to_millis(role.interval));
        own["millrace.backup.retention.ms"] = std::to_string(to_millis(role.retention));
    }
    for (const auto& [name, value] : role.settings) {
        own[name] = value;
    }
    return own;
}

}  // namespace

Cluster::Cluster(BucketWorld& given, const std::string& name, const Role& given_role)
    : shared(given),
      world(given.world),
      role(given_role),
      site(world, given.journals, name, role.brokers, settings_of(given, role)) {
    if (role.interval > 0s) {
        site.replica_checks().observe_turns(
            [this](const std::string& machine, auto& node) { history.look(machine, node); });
    }
    site.workload().partition_counts = {{link::kEvents, 2}, {link::kLedger, 1}, {link::kTable, 2}};
}

Status Cluster::create_topics() {
    for (const auto& [topic, count] : site.workload().partition_counts) {
        TRY(create_topic(topic, count, topic == link::kLedger));
    }
    TRY(set(link::kTable, "delete.retention.ms", tier::draw_from(world.random(), {"0", "2000"})));
    TRY(set(link::kTable, "segment.bytes", "400"));
    TRY(create_topic(kAccounts, kAccountPartitions, false));
    TRY(create_topic(kChain, kChainPartitions, false));
    return create_topic(kCopies, 1, false);
}

Status Cluster::create_topic(const std::string& topic, std::int32_t partitions, bool is_tiered) {
    TRY(shared.eventually("the topic exists",
                          [&] { return admin.create_topic(topic, partitions); }));
    if (!is_tiered) {
        return {};
    }
    TRY(set(topic, "segment.bytes", std::to_string(world.random().between(250, 900))));
    TRY(set(topic, "remote.storage.enable", "true"));
    return set(topic, "local.retention.bytes", "1");
}

Status Cluster::set(const std::string& topic, const std::string& name, const std::string& value) {
    return shared.eventually(fmt::format("{} has {}={}", topic, name, value),
                             [&] { return admin.set_topic_setting(topic, name, value); });
}

Status Cluster::write(const Place& place, const link::Entry& entry) {
    return shared.eventually("a record is written", [&]() -> Status {
        const std::int64_t offset = TRY(admin.write(place, entry));
        site.workload().acknowledged.push_back({place, offset, entry, nullptr, world.now()});
        ++site.workload().records;
        return {};
    });
}

void Cluster::start_writing() {
    site.workload().is_writing = true;
    if (site.clients().empty()) {
        start_clients(world, site, books);
    }
}

Status Cluster::stop_writing() {
    link::SiteWorkload& workload = site.workload();
    workload.is_writing = false;
    return shared.eventually("the clients have finished", [&]() -> Status {
        return workload.busy.empty()
                   ? Status{}
                   : fail(Errc::busy, fmt::format("{} get no success", workload.busy));
    });
}

void Cluster::kill(std::int32_t broker) {
    Random& random = world.random();
    world.crash(site.broker(broker), random.chance(0.5) ? CrashKind::power : CrashKind::process);
    world.events().after(std::chrono::milliseconds(random.between(10, 8'000)), [this, broker] {
        if (!x_is_destroyed) {
            world.start(site.broker(broker));
        }
    });
}

void Cluster::kill_controller() {
    kill(admin.controller().value_or(any_broker()));
}

std::int32_t Cluster::any_broker() {
    return static_cast<std::int32_t>(world.random().between(1, site.broker_count()));
}

Status Cluster::heal() {
    shared.end_faults(site);
    return shared.eventually("all replicas are in sync", [this]() -> Status {
        // A controlled shutdown can outlast the faults by its retries.
        for (const std::string& server : site.servers()) {
            if (world.is_stopping(server)) {
                return fail(Errc::busy, server + " is still stopping");
            }
        }
        TRY(admin.partitions(true));
        id = TRY(describe()).cluster_id;
        return {};
    });
}

void Cluster::destroy() {
    shared.end_faults(site);
    x_is_destroyed = true;
    for (const auto* machines : {&site.servers(), &site.clients()}) {
        for (const std::string& machine : *machines) {
            world.crash(machine, CrashKind::power);
        }
    }
}

void Cluster::become_clone_of(Cluster& other, bool is_by_file) {
    for (std::size_t i = 0; i < site.servers().size(); ++i) {
        const std::string& own = site.servers()[i];
        const std::string& model = other.site.servers().at(i);
        world.crash(own, CrashKind::power);
        *world.disk(own).find("/") = *world.disk(model).find("/")->durable_copy(is_by_file);
        for (const std::string& foreign : other.site.servers()) {
            world.cut(own, foreign);
            world.cut(foreign, own);
        }
    }
    history.copy_from(other.history);
    books = other.books;
    late_topic = other.late_topic;
    site.workload() = other.site.workload();
    site.workload().busy.clear();
    other.twin = this;
}

Status Cluster::end_hold() {
    constexpr std::int8_t kBrokerResource = 4;
    constexpr std::int8_t kDelete = 1;
    const std::string hold = "millrace.retention.hold";
    kafka::DescribeConfigsRequest question;
    question.resources.push_back({kBrokerResource, "", std::vector{hold}});
    if (TRY(caller.ask(kafka::TheController{}, question, 4)).results.at(0).configs.empty()) {
        return {};
    }
    world.note(site.name(), "ends-hold", "");
    kafka::IncrementalAlterConfigsRequest order;
    order.resources.push_back({kBrokerResource, "", {{hold, kDelete, std::nullopt}}});
    return TRY(caller.ask(kafka::TheController{}, order, 1)).responses.at(0).error_code == 0
               ? Status{}
               : fail(Errc::busy, "the hold stays");
}

Status Cluster::follow_advice() {
    TRY(end_hold());
    if (const auto status = TRY(describe()); status.has_conflict || status.lost_partitions > 0) {
        world.note(site.name(), "resumes", status.problem);
        TRY(run(command_of(kafka::BackupAction::resume)));
    }
    return {};
}

Result<kafka::RunBackupCommandResponse> Cluster::run(Command command) {
    while (true) {
        const auto response = caller.ask(kafka::TheController{}, command, 0);
        if (!response) {
            return fail(Errc::busy, response.error().message);
        }
        if (response->error_code != 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("{}: {}", kafka::name_of(kafka::top_error(*response)),
                                    response->error_message.value_or("")));
        }
        command.ticket = response->ticket;
        if (command.ticket == 0) {
            return *response;
        }
    }
}

Result<kafka::RunBackupCommandResponse> Cluster::insist(const Command& command) {
    Result<kafka::RunBackupCommandResponse> last;
    TRY(shared.eventually("the command has ended", [&]() -> Status {
        last = run(command);
        return last || last.error().code == Errc::invalid_argument ? Status{} : fail(last.error());
    }));
    return last;
}

Result<kafka::DescribeBackupResponse> Cluster::describe() {
    auto status = TRY(caller.ask(kafka::TheController{}, kafka::DescribeBackupRequest{}, 0));
    if (status.error_code != 0) {
        return fail(Errc::conflict, status.error_message.value_or(""));
    }
    return status;
}

Result<BackupListing> Cluster::list(const std::string& source) {
    for (BackupListing& backup :
         TRY(insist(command_of(kafka::BackupAction::list, source))).backups) {
        if (backup.cluster_id == source) {
            return std::move(backup);
        }
    }
    return fail(Errc::not_found, "the bucket lists no backup of " + source);
}

Status Cluster::await_backup(bool follows_advice) {
    const Instant since = world.now();
    return shared.eventually("the backup is whole", [&]() -> Status {
        if (follows_advice) {
            TRY(follow_advice());
        }
        const kafka::DescribeBackupResponse status = TRY(describe());
        for (const Period& period : history.when_controller_read(status.whole_at_ms)) {
            if (period.from > since) {
                return {};
            }
        }
        return fail(Errc::busy,
                    fmt::format("it was at {}, and cut {} misses {}; {}", status.whole_at_ms,
                                status.last_cut.number, status.missed, status.problem));
    });
}

Result<std::map<Place, std::int32_t>> Cluster::partitions() {
    const kafka::MetadataRequest request{.topics = std::nullopt,
                                         .allow_auto_topic_creation = false};
    const kafka::MetadataResponse response = TRY(caller.ask(kafka::TheController{}, request, 9));
    std::map<Place, std::int32_t> epochs;
    for (const auto& topic : response.topics) {
        if (topic.error_code != 0) {
            return fail(Errc::busy, fmt::format("{} has {}", topic.name.value_or(""),
                                                kafka::name_of(kafka::top_error(topic))));
        }
        for (const auto& partition : topic.partitions) {
            epochs[{topic.name.value(), partition.partition_index}] = partition.leader_epoch;
        }
    }
    return epochs;
}

Result<LogImage> Cluster::read_closed(const Place& place) {
    LogImage log = TRY(admin.read(place));
    if (log.stable_end < log.end) {
        return fail(Errc::busy, fmt::format("{} has an open transaction at offset {}",
                                            place.to_string(), log.stable_end));
    }
    return log;
}

Result<Logs> Cluster::read_all() {
    Logs logs;
    TRY(shared.eventually("all logs are read", [&]() -> Status {
        for (const auto& [place, epoch] : TRY(partitions())) {
            if (place.topic != kafka::kTransactionTopic && !logs.contains(place)) {
                LogImage log = TRY(read_closed(place));
                logs.emplace(place, std::move(log));
            }
        }
        return {};
    }));
    return logs;
}

Result<std::int64_t> Cluster::offset_of(const std::string& group, const Place& place) {
    std::int64_t offset = -1;
    TRY(shared.eventually("the offsets of " + group + " are read", [&]() -> Status {
        const auto offsets = TRY(admin.offsets_of(group));
        offset = offsets.contains(place) ? offsets.at(place) : -1;
        return {};
    }));
    return offset;
}

}  // namespace millrace::sim::backup
