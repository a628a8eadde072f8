// The person who gives the orders of links. What a status or a refusal announces is released from the
// site's holdings before the order is given, and nothing else is.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/estate/advice.h"
#include "tests/sim/estate/estate.h"

namespace millrace::sim::estate {

using kafka::LinkAction;
using kafka::LinkState;
using link::LinkStatus;

// For a link or one of its topics.
inline LinkState state_of(const auto& status) {
    return kafka::link_state_of(status.state);
}
// Whether the topic is a mirror of the link, and no failover has begun.
bool is_mirrored(const LinkStatus& status, const std::string& topic);

class LinkOperator {
 public:
    // The estate outlives it. A negative control agrees to all cuts without reading their counts.
    LinkOperator(Estate& estate, bool reads_counts)
        : x_estate(estate), x_reads_counts(reads_counts) {}

    static std::vector<std::string> marks();

    // A site without a link has a status without a name.
    Result<LinkStatus> status(Location& site);
    // Gives the order once, and once more if it is refused with the count of a tail.
    Status give(Location& site, LinkAction action, const std::string& topics = "");
    // Ends a pause or one standstill, or corrects the address. Errors: busy if it has done so.
    Status tend(Location& site, const LinkStatus& status);
    // Neither a failover nor a backup goes on while a log waits to be cut.
    Status unblock_cuts(Location& site, const LinkStatus& status);

    // These return when the status shows the result.
    Status attach(const std::string& topic);
    Status attach_all();
    // Takes one topic out of the link, or all if the name is empty.
    Status cut_over(Location& site, LinkAction action, const std::string& topic = "");
    // Attaches all, and ends all standstills. The standby then equals the primary.
    Status converge();

 private:
    Status send(Location& site, const Order& order);
    Status give(Location& site, Order order);
    Status give_settings(Location& site, Order order, bool is_reverse);
    Status lead_on(Location& site, const Standstill& standstill);
    Status obey(Location& site, const std::string& command, const std::vector<Standstill>& all,
                const std::string& text);
    Status release_announced(Location& site, const Standstill& stop, kafka::LinkRemedy remedy);
    Status try_attaching(const LinkStatus& status, const std::string& topic);
    Status check_equal();

    Estate& x_estate;
    bool x_reads_counts;
    bool x_has_accepted_gaps = false;  // deleted keys may live on, as the status has said
};

}  // namespace millrace::sim::estate
