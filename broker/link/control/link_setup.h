// Creates a link or replaces its settings, after it has tried them at the source.
#pragma once

#include <map>
#include <memory>

#include "broker/link/copy/topic_copy.h"

namespace millrace::broker::link {

// The topics that an order concerns. Errors: not_found (no such link); unsupported (the feature
// level is not raised); busy (it may be repeated); any other is a refusal.
using Outcome = std::function<void(const Result<std::vector<std::string>>&)>;

class LinkSetup {
 public:
    explicit LinkSetup(const Controls& controls) : x_controls(controls) {}

    // Creating a link again with the same settings changes nothing.
    void run(const kafka::AlterLinkRequest& request, const Outcome& then);

 private:
    struct Trial;

    Result<std::unique_ptr<Trial>> prepare(const kafka::AlterLinkRequest& request) const;
    void ask_source(Trial& trial, const mirror::Source& source);
    Status judge(Trial& trial, const SourceLinks& source_links) const;
    void store(Trial& trial);
    void finish(Trial& trial, const Status& status);

    const Controls& x_controls;
    std::map<const Trial*, std::shared_ptr<Trial>> x_trials;
};

}  // namespace millrace::broker::link
