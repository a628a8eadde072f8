// Raises and lowers the feature levels. The controller is the only writer of their znode.
//
// Raising is one write, which is made only while every broker supports the new levels. Lowering
// has three steps. A survey of the brokers finds what depends on the level, and may refuse the
// request. Then the level is written, together with the former one. Further surveys follow until
// the brokers have cleaned up, and only then is the former level forgotten and other brokers are
// admitted again. A new controller resumes the last step from the znode.
//
// A restore can put a level at 0 while the brokers still hold what depended on it. A request to lower
// a level that is 0 therefore takes the same steps, unless the first survey finds nothing.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "broker/controller/feature_requests.h"
#include "broker/controller/live_brokers.h"
#include "broker/controller/topic_deletions.h"
#include "lib/base/time.h"

namespace millrace::broker::controller {

class FeatureUpdates {
 public:
    FeatureUpdates(ControlContext& context, const LiveBrokers& brokers,
                   const TopicDeletions& deletions)
        : x_context(context), x_brokers(brokers), x_deletions(deletions) {}

    void levels_read(const Result<LevelsRecord>& record);
    bool is_loaded() const { return x_is_loaded; }
    bool is_damaged() const { return !x_damage.empty(); }
    // The token is answered within the request's timeout.
    void update(ControlToken token, const kafka::UpdateFeaturesRequest& request, Instant now);
    void reports_read(std::map<std::int32_t, FeatureReport> reports, Instant now);
    void finished(const PendingLevels& pending, zk::ErrorCode error);
    // Starts whatever is due, and asks for the reports while a survey is open.
    void progress();
    // Answers the waiting requests with NOT_CONTROLLER.
    void resign();
    bool empty() const { return x_tasks.empty(); }

 private:
    enum class Stage : std::uint8_t {
        fresh,
        checking,  // a survey looks for what depends on the levels
        checked,
        writing,
        confirming,  // waits until the brokers have the levels and have cleaned up
        answered,
    };
    struct Task {
        ControlToken token;
        std::vector<FeatureChange> changes;
        bool validate_only = false;
        Instant deadline;
        Stage stage = Stage::fresh;
        kafka::FeatureLevels left_over = {};  // features at level 0 that something depends on
        std::string obstacle = "the brokers have not reported yet";
    };
    using Reports = std::map<std::int32_t, FeatureReport>;

    void begin(Task& task);
    Result<LevelsRecord> plan(const Task& task) const;
    void add_reports_of_others(Reports& reports) const;
    void check(Task& task, const Reports& reports);
    // Returns what each feature that stays in the last step of lowering still waits for.
    std::map<kafka::Feature, std::string> finish_lowering(const Reports& reports);
    std::string delete_share_topic();
    bool fail_if_overruled(Task& task);
    void confirm(Task& task, const std::map<kafka::Feature, std::string>& awaited);
    void expire(Task& task);
    void answer(Task& task, kafka::ErrorCode error = kafka::ErrorCode::none,
                std::string message = {});
    void write(const LevelsRecord& record);
    void open_survey();
    void ask_brokers();

    ControlContext& x_context;
    const LiveBrokers& x_brokers;
    const TopicDeletions& x_deletions;
    bool x_is_loaded = false;
    LevelsRecord x_record;
    std::string x_damage;    // why the znode cannot be read; empty if it can
    bool x_is_lost = false;  // the znode is gone, although the controller epoch is marked
    bool x_is_writing = false;
    std::deque<Task> x_tasks;
    std::int64_t x_survey = 0;  // the number of the open survey; 0 without one
    std::uint32_t x_surveys = 0;
    std::size_t x_repeats = 0;  // how often the open survey was asked again
    bool x_awaits_reports = false;
    std::string x_logged_wait;  // what lowering was last said to wait for
};

}  // namespace millrace::broker::controller
