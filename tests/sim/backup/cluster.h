// One cluster of a world with a bucket: a site, what has happened in it, and its administrator.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lib/kafka/backup.h"
#include "lib/kafka/backup_terms.h"
#include "tests/sim/backup/clients.h"
#include "tests/sim/link/site_admin.h"
#include "tests/sim/tier/bucket_world.h"
#include "tests/sim/tier/caller.h"

namespace millrace::sim::backup {

using tier::BucketWorld;
using Cut = kafka::BackupCut;
using Command = kafka::RunBackupCommandRequest;
using RestoreStatus = kafka::DescribeBackupResponse::Restore;
using BackupListing = kafka::RunBackupCommandResponse::Backup;
using Logs = std::map<Place, LogImage>;

// The scenario changes this setting of link::kEvents.
inline constexpr const char* kChangedSetting = "max.message.bytes";
inline constexpr std::int64_t kChangedSettingDefault = 1'048'588;

inline constexpr Duration kLongWindow = 7 * 24 * 3'600s;

struct Role {
    std::int16_t brokers = 3;
    Duration interval = {};  // between cuts; 0: the cluster has no backup
    Duration retention = kLongWindow;
    bool expects_restore = false;
    std::string_view secret = "the secret of the simulated backup";
    std::map<std::string, std::string> settings = {};  // they take the place of the usual ones
};

inline Command command_of(kafka::BackupAction action, const std::string& source = "") {
    return {.action = std::to_underlying(action), .source = source};
}

class Cluster {
 public:
    // The world outlives it.
    Cluster(BucketWorld& shared, const std::string& name, const Role& given_role);

    Status create_topics();
    // A tiered topic keeps only its active segment on the disks.
    Status create_topic(const std::string& topic, std::int32_t partitions, bool is_tiered);
    Status set(const std::string& topic, const std::string& name, const std::string& value);
    Status write(const Place& place, const link::Entry& entry);
    void start_writing();
    // Waits until the clients have finished what they had begun.
    Status stop_writing();

    void plan_faults(Duration within) { shared.plan_faults_at(site, within); }
    // It is started again later.
    void kill(std::int32_t broker);
    void kill_controller();
    std::int32_t any_broker();
    // Ends all faults, and waits until all replicas are in sync.
    Status heal();
    // All its servers and clients lose power for good.
    void destroy();
    // This cluster loses power, and gets a copy of the other's disks and past. It has as many brokers.
    // They no longer reach each other.
    void become_clone_of(Cluster& other, bool is_by_file);
    // Removes millrace.retention.hold, which the brokers set when they notice a copy.
    Status end_hold();
    // Ends the hold, and resumes the backup if its status asks for that.
    Status follow_advice();

    // Runs until the command has ended. Errors: invalid_argument for a final error of the
    // controller; after the others the command may be given again.
    Result<kafka::RunBackupCommandResponse> run(Command command);
    // Gives the command again after every error that is not final.
    Result<kafka::RunBackupCommandResponse> insist(const Command& command);
    Result<kafka::DescribeBackupResponse> describe();
    Result<BackupListing> list(const std::string& source);
    // Waits until a whole cut has all that has been committed by now.
    Status await_backup(bool follows_advice = false);

    // With their leader epochs, and those of internal topics too.
    Result<std::map<Place, std::int32_t>> partitions();
    // Fails while a transaction is open.
    Result<LogImage> read_closed(const Place& place);
    // All but __transaction_state.
    Result<Logs> read_all();
    Result<std::int64_t> offset_of(const std::string& group, const Place& place);

    BucketWorld& shared;
    World& world;
    const Role role;
    link::Site site;
    link::SiteAdmin admin{world, site};
    tier::Caller caller{world, site, site.name() + "-operator"};
    CommitHistory history{world};  // only with a backup
    Books books;
    Series late_topic{0};  // whether link::kLate exists
    Series changed_setting{kChangedSettingDefault};
    // An unclean election has lost records, so the clients' books need not balance.
    bool has_lost_records = false;
    std::string id;                 // known after heal
    const Cluster* twin = nullptr;  // a clone, whose cuts are in the same backup

 private:
    bool x_is_destroyed = false;
};

}  // namespace millrace::sim::backup
