// All topics that some cut of a backup has. One cut remembers only those of its own ancestors.
#pragma once

#include "broker/backup/format/backup.h"

namespace millrace::broker::archive {

struct Catalogue {
    CutName newest = {};  // of those that can be read; a topic that it has was not deleted
    std::vector<kafka::CutDeparture> topics = {};  // each with its last cut, the latest first
    std::vector<std::string> damage = {};          // why cuts could not be read

    // `topic` is a name or an id.
    std::vector<kafka::CutDeparture> named(std::string_view topic) const;
};

// `cuts` are in ascending order.
Job<Catalogue> read_catalogue(Backup backup, std::vector<CutName> cuts);

}  // namespace millrace::broker::archive
