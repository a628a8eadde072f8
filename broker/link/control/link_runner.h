// One link on the controller. It takes the link's topics through their phases, with or without a
// source, and knows the link's status.
#pragma once

#include <deque>

#include "broker/link/control/link_check.h"

namespace millrace::broker::link {

class LinkRunner {
 public:
    LinkRunner(const Controls& controls, std::string name, LinkRecord record, LinkSettings settings,
               const Result<mirror::Source>& source);

    // Its settings are the same as before.
    void set_record(LinkRecord record);
    // Acts on the latest reports. Returns whether a topic is between two phases.
    bool step();
    void hurry();

    LinkStatus status(bool with_partitions) const;
    // Lists what only the source can tell. It ends in time even if the runner is destroyed.
    Future<Findings> check();
    std::string refused_topics(bool is_whole) const {
        return x_work == nullptr ? "" : x_work->topics().refused(is_whole);
    }
    StoredPositions::Missing missing_positions() const;
    // Empty unless a cut-over has left positions that must still be lowered.
    std::string owed_limits() const;
    const LinkContext& context() const { return x_link; }

 private:
    struct Sample {
        Instant at;
        std::int64_t copied_bytes = 0;
        std::int64_t lag_records = -1;
    };
    struct Ending {
        MirrorTopic topic;
        mirror::MirrorRecord next;
    };

    NextRecord next_record(const MirrorTopic& topic, const TopicFacts& facts) const;
    void write(const MirrorTopic& topic, const mirror::MirrorRecord& next);
    Job<> end_phases(std::vector<Ending> endings,
                     std::vector<kafka::CommitLinkOffsetsRequest::Limit> limits);
    bool is_missed(const MirrorTopic& topic);
    void note_detached();
    void take_sample();
    std::vector<LinkStatus::Problem> problems() const;

    LinkContext x_link;
    std::string x_source_problem;        // why there is no work
    std::unique_ptr<SourceWork> x_work;  // null without a usable source
    std::string x_lowering_problem;
    // The revision that a broker lacks, by topic, and since when it does.
    std::map<std::string, std::pair<std::int64_t, Instant>> x_missed;
    std::deque<Sample> x_samples;  // of the last few seconds
    jobs::Jobs x_lowering;
    jobs::Jobs x_noting;
    jobs::Jobs x_checks;
};

}  // namespace millrace::broker::link
