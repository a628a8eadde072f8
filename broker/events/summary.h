// Events that differ only in subject and detail, and their text.
#pragma once

#include <string>
#include <vector>

#include "broker/events/event.h"
#include "lib/base/time.h"

namespace millrace::broker::events {

struct Item {
    Subject subject;
    std::string detail;
};

// All texts are cut and escaped, except the names of subjects, which ACLs are matched against.
struct Summary {
    Kind kind;
    std::string what;
    std::string why;
    Asker by;
    WallTime time = {};  // of the first event
    std::int64_t position = 0;
    std::vector<Item> items = {};  // never empty

    std::size_t bytes() const;
};

Summary summary_of(Event event);

// Names the first subjects, and counts the others.
std::string short_line(const Summary& summary);
// Names all subjects, in as many lines as that takes. A change below the level of a warning gets
// only the short line, unless its component logs at DEBUG.
void write_to_log(const Summary& summary);

}  // namespace millrace::broker::events
