// The record of decisions, in the words of Kafka's kafka.authorizer.logger, so that the searches and alerts of its users go on working.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/acl/authorizer.h"
#include "lib/base/time.h"

namespace millrace::broker::acl {

struct Decision {
    Client client;
    kafka::AclOperation operation = kafka::AclOperation::unknown;
    kafka::ResourceType type = kafka::ResourceType::unknown;
    std::optional<std::string_view> name;  // nothing: any resource of the type
    std::string_view request;              // the name of the API
    bool is_allowed = false;
};

// The line for a decision. Names are cut at 256 bytes, and their control characters replaced: clients choose them.
std::string audit_line(const Decision& decision);

// Writes denials at the level info and permissions at debug. A client cannot flood the log: of the denials in a window only the first
// are written, and the next line that is written counts the others.
class AuditLog {
 public:
    static constexpr std::uint64_t kLinesPerWindow = 100;
    static constexpr Duration kWindow = 10s;

    // Returns whether a denial was written.
    bool record(const Decision& decision, Instant now);

 private:
    Instant x_window_end;
    std::uint64_t x_in_window = 0;
};

}  // namespace millrace::broker::acl
