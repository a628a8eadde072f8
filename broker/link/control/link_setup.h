// Creates a link, replaces its settings or attaches topics to it, after a trial at the source.
#pragma once

#include <memory>

#include "broker/link/copy/topic_copy.h"

namespace millrace::broker::link {

// The answer to an order. Errors: not_found (no such link); unsupported (the feature
// level is not raised); busy (it may be repeated); any other is a refusal.
using OrderJob = Job<kafka::AlterLinkResponse>;

class LinkSetup {
 public:
    explicit LinkSetup(const Controls& controls) : x_controls(controls) {}

    // Creating a link again with the same settings only attaches what is still left.
    OrderJob run(const kafka::AlterLinkRequest& request, const events::Asker& by);

 private:
    struct Trial;
    static constexpr std::size_t kTrialsMax = 8;

    Job<std::unique_ptr<Trial>> prepare(const kafka::AlterLinkRequest& request) const;
    Job<> ask_source(Trial& trial) const;
    Status choose(Trial& trial, const SourceLinks& source_links) const;
    Status judge_topics(Trial& trial) const;
    Status judge_source(Trial& trial, const SourceLinks& source_links) const;
    Job<> release_topics(Trial& trial) const;
    Job<> store(const Trial& trial) const;

    const Controls& x_controls;
    jobs::Turns x_trials{x_controls.runtime.loop, kTrialsMax};
};

}  // namespace millrace::broker::link
