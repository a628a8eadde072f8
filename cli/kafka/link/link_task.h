// The command line of `millrace link`, and what it asks for.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "cli/frame/options.h"
#include "lib/base/time.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {

enum class LinkVerb {
    create,
    update,
    status,
    pause,
    resume,
    check,
    promote,
    failover,
    attach,
    detach,
    remove,
    copy_back
};

using LinkSettings = std::map<std::string, std::string, std::less<>>;

struct LinkTask {
    LinkVerb verb = LinkVerb::status;
    std::string name;           // empty with status: all links
    std::string topics;         // a pattern; empty: the whole link
    std::string source;         // addresses; empty if they were not given
    std::string source_config;  // a file; empty: none
    LinkSettings settings;      // create and update: all but the source's address and login
    kafka::LinkRemedy remedy = kafka::LinkRemedy::none;
    std::optional<Duration> timeout;
    bool shows_partitions = false;
    bool prints_json = false;
    bool waits = false;
};

const Usage& link_usage();

// Errors: invalid_argument, also for an option that the action does not take.
Result<LinkTask> link_task_of(const Options& options);

}  // namespace millrace::cli
