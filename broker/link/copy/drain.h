// The first step of a planned cut-over: it watches the source until nothing is missing. The topics
// that are being promoted go on together, because one may be quiet only for a moment.
#pragma once

#include "broker/link/copy/drain_watch.h"
#include "broker/link/copy/offset_copy.h"
#include "broker/link/copy/topic_copy.h"

namespace millrace::broker::link {

// What keeps a promotion of these topics from completing until somebody acts, with the commands
// that go on. The order, each look at the source and the check all ask this.
std::vector<std::string> promotion_obstacles(const LinkContext& link,
                                             const std::vector<MirrorTopic>& topics);

// Adds the mirror of the schemas, which the records of any topic may need. The order is by name.
std::vector<MirrorTopic> with_schemas(const LinkContext& link, std::vector<MirrorTopic> topics);

class Drain {
 public:
    Drain(LinkContext& link, TopicCopy& topics, SettingsCopy& settings, OffsetCopy& offsets)
        : x_link(link), x_topics(topics), x_settings(settings), x_offsets(offsets) {}

    bool is_wanted() const;
    // Takes one look, and begins the cut-over if it may.
    Job<> run();
    const std::string& awaited() const { return x_awaited; }

 private:
    std::vector<MirrorTopic> draining() const;
    Job<> look(bool has_settings);
    // Fails while a topic is missing or stopped. is_whole: the whole link is being promoted.
    Result<Ends> copied_ends(const std::vector<MirrorTopic>& topics, bool is_whole) const;
    Job<> copy_settings(const std::vector<MirrorTopic>& topics);
    Job<> cut_over(const std::vector<MirrorTopic>& topics, bool is_whole);

    LinkContext& x_link;
    TopicCopy& x_topics;
    SettingsCopy& x_settings;
    OffsetCopy& x_offsets;
    DrainWatch x_watch;
    SettingsWait x_settings_wait;
    bool x_has_settings = false;  // for the next round
    std::string x_awaited;
};

}  // namespace millrace::broker::link
