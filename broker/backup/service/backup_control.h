// The controller's side, for one session and one controller epoch: it has the taker of cuts, the
// restores and the commands.
#pragma once

#include <list>

#include "broker/backup/restore/restore_run.h"
#include "broker/backup/service/command_tickets.h"
#include "broker/backup/take/cut_taker.h"

namespace millrace::broker::backup {

class BackupControl {
 public:
    BackupControl(BackupContext& broker, RecordWatch& watch, Znodes znodes)
        : x_context(broker, watch, std::move(znodes)),
          x_orders(broker.loop(), 1),
          x_tickets(broker.loop()) {}
    // Tells the brokers that wait for a last cut that this one is no longer the controller.
    ~BackupControl();
    BackupControl(const BackupControl&) = delete;
    BackupControl& operator=(const BackupControl&) = delete;

    // Starts and ends what the settings and the record ask for. It must not run inside a job.
    void review();
    void describe(kafka::DescribeBackupResponse& out) const;
    void run(kafka::RunBackupCommandRequest request, const events::Asker& by,
             CommandTickets::Reply reply);
    // For a broker that is stopping.
    void take_last_cut(std::function<void(Result<Bytes>)> reply);
    // What keeps the feature level from being lowered.
    void report(kafka::Dependents& out);
    bool is_deposed() const { return x_context.znodes.is_deposed(); }
    // Null while no cuts are taken.
    CutTaker* taker() const { return x_taker.get(); }

 private:
    Job<CommandTickets::Response> perform(kafka::RunBackupCommandRequest request, events::Asker by,
                                          std::shared_ptr<archive::Progress> progress);
    Job<CommandTickets::Response> resume(const events::Asker& by);
    Job<CommandTickets::Response> run_on_bucket(kafka::RunBackupCommandRequest request,
                                                events::Asker by,
                                                std::shared_ptr<archive::Progress> progress);
    Job<CommandTickets::Response> change_seal(bool seals, events::Asker by);
    Job<> tell_all(std::vector<std::int32_t> brokers, Work kind);
    Job<kafka::BackupCut> last_cut(bool is_ordered);
    archive::Currency currency() const {
        return x_taker ? x_taker->currency() : archive::Currency();
    }
    Job<> survey_bucket();
    // The clusters whose tiered segments this one may still read.
    std::vector<std::string> origins() const;
    Job<> keep_pins();
    Job<> renew_pin(std::string origin_id);

    ControlContext x_context;
    std::unique_ptr<CutTaker> x_taker;
    std::map<std::int64_t, std::unique_ptr<RestoreRun>> x_restores;
    jobs::Turns x_orders;  // one changes the record at a time
    CommandTickets x_tickets;
    std::string x_problem;
    std::string x_logged_problem;
    // What the last look at the bucket has found for a lowering of the level.
    std::optional<Result<std::vector<archive::Pin>>> x_pins;
    Instant x_surveyed_at{};
    bool x_has_ended_chain = false;
    jobs::Jobs x_survey;
    std::list<std::function<void(Result<Bytes>)>> x_leaving;
    jobs::Jobs x_last_cuts;
    std::set<std::string> x_pinned_origins;
    std::string x_pin_problem;
    jobs::Jobs x_pin_keeper;
};

}  // namespace millrace::broker::backup
