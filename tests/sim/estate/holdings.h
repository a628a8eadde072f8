// The committed records that one site has acknowledged or served. It has to serve them for ever, at
// the same offsets, unless a command has said that it removes them.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/backup/commit_history.h"

namespace millrace::sim::estate {

using link::LogImage;
using link::Place;
using Values = std::set<std::string>;  // of records

class Holdings {
 public:
    void take_acknowledged(const link::SiteWorkload& workload);
    void take_served(const LogImage& log, Instant now);
    // The log may be that of another site. Records behind an open transaction are checked later.
    Status check(const LogImage& log, const Values& deleted) const;

    // A command has said that it removes these offsets, and with them the commit markers there.
    void release(const Place& place, std::int64_t from, std::int64_t end = INT64_MAX);
    // Those commands have been carried out, so what the topic serves from now on counts again.
    void end_releases(const std::string& topic, Instant now);
    // The site has the state of that time again.
    void go_back_to(Instant time);

 private:
    struct Held {
        link::Entry entry;
        Instant since;
        std::int64_t decided_at = 0;  // the offset of its commit marker, or its own
    };
    using Records = std::map<std::int64_t, Held>;  // by offset
    struct Release {
        Place place;
        std::int64_t from = 0;
        std::int64_t end = 0;
        Instant until = backup::kNever;
    };

    static bool has_expired(const Records& held, const LogImage& log, const std::string& key);
    void drop_released();

    std::map<Place, Records> x_records;
    std::vector<Release> x_releases;
};

}  // namespace millrace::sim::estate
