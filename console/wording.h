// Counts, sizes, times and names as parts of sentences. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "lib/base/time.h"

namespace millrace::console {

// "1 replica", "3 replicas".
std::string counted(std::int64_t count, std::string_view noun);
// "8 MiB".
std::string size_text(std::int64_t bytes);
// "40 seconds", "5 minutes".
std::string time_text(Duration time);

// A user's text in double quotes and on one line. Quotes, backslashes and invisible characters are
// escaped, so the text cannot pass for a part of the sentence around it. A long text is cut.
std::string in_quotes(std::string_view text);
// The name itself if it has only the characters of a topic's name, and otherwise in_quotes(name).
std::string shown_name(std::string_view name);

}  // namespace millrace::console
