// What `millrace link` prints about links. A figure that is not known is never shown as 0.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/kafka/admin/report_text.h"
#include "lib/base/unicode.h"
#include "lib/kafka/links.h"

namespace millrace::cli {

using LinkView = kafka::DescribeLinksResponse::Link;

template <class... Args>
void warn_of(fmt::format_string<const Args&...> text, const Args&... args) {
    fmt::print(stderr, "WARNING: {}\n", unicode::visible(fmt::format(text, args...)));
}

// Lag, rate and time left, in one line without a line end.
std::string lag_text(const LinkView& link);
// The problems of the link and of its partitions, a line each.
std::string problems_text(const LinkView& link);
std::string link_status_text(const LinkView& link, bool with_partitions);
std::string links_json(std::span<const LinkView> links);
std::string findings_text(const LinkView& link);
// How far behind each partition of these topics was, and which transactions were aborted.
std::string failover_text(const LinkView& link, std::span<const std::string> topics);

}  // namespace millrace::cli
