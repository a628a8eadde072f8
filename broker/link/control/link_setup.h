// Creates a link or replaces its settings, after it has tried them at the source.
#pragma once

#include <memory>

#include "broker/link/copy/topic_copy.h"

namespace millrace::broker::link {

// The topics that an order concerns. Errors: not_found (no such link); unsupported (the feature
// level is not raised); busy (it may be repeated); any other is a refusal.
using OrderJob = Job<std::vector<std::string>>;

class LinkSetup {
 public:
    explicit LinkSetup(const Controls& controls) : x_controls(controls) {}

    // Creating a link again with the same settings changes nothing.
    OrderJob run(const kafka::AlterLinkRequest& request, const events::Asker& by);

 private:
    struct Trial;
    static constexpr std::size_t kTrialsMax = 8;

    Result<std::unique_ptr<Trial>> prepare(const kafka::AlterLinkRequest& request) const;
    Job<> ask_source(Trial& trial) const;
    Status judge(Trial& trial, const SourceLinks& source_links) const;
    Job<> store(const Trial& trial) const;

    const Controls& x_controls;
    jobs::Turns x_trials{x_controls.runtime.loop, kTrialsMax};
};

}  // namespace millrace::broker::link
