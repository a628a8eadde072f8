// One cluster of a world that may have several: its machines, and what its clients may do and have done.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/base/config.h"
#include "tests/sim/checks/journal_checks.h"
#include "tests/sim/checks/removal_checks.h"
#include "tests/sim/kafka_workload.h"
#include "tests/sim/replica_checks.h"
#include "tests/sim/world.h"

namespace millrace::sim::link {

// Every name of a topic begins with "t-". Only DeleteRecords removes records from the first one.
inline constexpr const char* kEvents = "t-events";
// These two are also written in transactions. The second is compacted, and has few keys.
inline constexpr const char* kLedger = "t-ledger";
inline constexpr const char* kTable = "t-table";
inline constexpr const char* kLate = "t-late";  // is created after the link

struct Place {
    std::string topic;
    std::int32_t partition = 0;

    auto operator<=>(const Place&) const = default;
    std::string to_string() const { return topic + '-' + std::to_string(partition); }
    kafka::Target leader() const { return kafka::LeaderOf{{topic, kafka::PartitionId(partition)}}; }
};

struct Entry {
    std::string key;
    std::optional<std::string> value;  // unique in the world; null: a tombstone

    bool operator==(const Entry&) const = default;
};

enum class Fate { aborted, unknown, committed };

struct AcknowledgedEntry {
    Place place;
    std::int64_t offset = 0;
    Entry entry;
    std::shared_ptr<const Fate> fate;  // of its transaction; null without one
    Instant time = {};
};

struct CommitTimes {
    Instant asked;
    std::optional<Instant> acknowledged = {};
};

// The offsets that the site's group may have for a partition.
struct CommittedOffsets {
    std::int64_t acknowledged = -1;
    std::set<std::int64_t> unanswered;  // such a commit may take effect at any later time
};

// Shared by the clients of a site and the scenario.
struct SiteWorkload {
    std::map<std::string, std::int32_t> partition_counts;  // of the topics to write to
    bool is_writing = false;
    bool is_mirror = false;             // no write may be acknowledged
    bool abandons_transaction = false;  // the last one stays open until it times out
    std::set<std::string> busy;         // clients that may still commit or be acknowledged
    std::vector<AcknowledgedEntry> acknowledged;
    std::map<std::shared_ptr<const Fate>, CommitTimes> commit_times;  // only for look-ups
    std::map<Place, std::int64_t> latest_ends;  // of the latest acknowledged batch
    std::map<Place, CommittedOffsets> offsets;
    std::set<std::int64_t> producer_ids;
    // Of the other site. An idempotent producer that starts takes one instead of asking for its own.
    std::vector<std::int64_t> foreign_ids;
    std::uint64_t values = 0;
    std::size_t refusals = 0;  // with POLICY_VIOLATION
    std::size_t records = 0;
    std::size_t commits = 0;
    std::size_t transactions = 0;
};

class Site {
 public:
    // Adds and starts a coordinator and the brokers. The world and the checks outlive the site.
    // `own_settings` take the place of those that are drawn for the brokers.
    Site(World& world, JournalChecks& journals, std::string name, std::int16_t broker_count,
         const std::map<std::string, std::string>& own_settings = {});

    // From its next start on, the broker has the settings of the site with these changes.
    void configure(std::int32_t id, const std::map<std::string, std::string>& changes);

    void start_clients();
    void start_client(const std::string& client, MakeProgram program);
    // They forget their producer ids and their unfinished batches.
    void restart_clients();

    const std::string& name() const { return x_name; }
    std::string group() const { return "readers-" + x_name; }
    std::string broker(std::int32_t id) const { return x_name + '-' + std::to_string(id); }
    std::int16_t broker_count() const { return x_broker_count; }
    const std::vector<std::string>& servers() const { return x_servers; }
    const std::vector<std::string>& clients() const { return x_clients; }
    std::vector<runtime::Endpoint> bootstrap() const;
    std::string address() const;  // the same as the value of a setting
    SiteWorkload& workload() { return x_workload; }
    const SiteWorkload& workload() const { return x_workload; }
    ReplicaChecks& replica_checks() { return x_replica_checks; }

 private:
    World& x_world;
    JournalChecks& x_journals;
    ConfigSource x_settings;
    std::string x_name;
    std::int16_t x_broker_count;
    std::vector<std::string> x_servers;
    std::vector<std::string> x_clients;
    SiteWorkload x_workload;
    // The checks of replicas report to these two, which watch no topic of this world.
    KafkaWorkload x_unwatched;
    RemovalChecks x_removals;
    ReplicaChecks x_replica_checks;
};

}  // namespace millrace::sim::link
