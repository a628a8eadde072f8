// The first step of a planned cut-over: it watches the source until nothing is missing. The topics
// that are being promoted go on together, because one may be quiet only for a moment.
#pragma once

#include "broker/link/copy/drain_watch.h"
#include "broker/link/copy/offset_copy.h"
#include "broker/link/copy/topic_copy.h"

namespace millrace::broker::link {

class Drain {
 public:
    Drain(LinkContext& link, TopicCopy& topics, SettingsCopy& settings, OffsetCopy& offsets)
        : x_link(link), x_topics(topics), x_settings(settings), x_offsets(offsets) {}

    bool is_wanted() const;
    // Takes one look, and begins the cut-over if it may.
    void run(const Done& then);
    const std::string& awaited() const { return x_awaited; }

 private:
    struct Round {
        std::vector<MirrorTopic> topics;
        bool is_whole = false;  // the whole link was being promoted when it began
        Instant begun;
        Done then;
        bool has_settings = false;  // the round before has copied them
        DrainWatch::Look look = {};
    };
    using RoundPtr = std::shared_ptr<Round>;

    std::vector<MirrorTopic> draining() const;
    void copy_offsets(const RoundPtr& round);
    void read_ends(const RoundPtr& round);
    void decide(const RoundPtr& round);
    void copy_settings(const RoundPtr& round);
    void cut_over(const RoundPtr& round);
    // Returns false, and ends the round, if the step has failed.
    template <class T>
    bool goes_on(const Round& round, const Result<T>& step);

    LinkContext& x_link;
    TopicCopy& x_topics;
    SettingsCopy& x_settings;
    OffsetCopy& x_offsets;
    DrainWatch x_watch;
    SettingsWait x_settings_wait;
    bool x_has_settings = false;  // for the next round
    std::string x_awaited;
    runtime::Life x_life;
};

}  // namespace millrace::broker::link
