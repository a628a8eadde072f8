#include "broker/acl/notices.h"

#include <algorithm>

#include "broker/acl/nodes.h"

namespace millrace::broker::acl {
namespace {

constexpr std::size_t kSequenceDigits = 10;

// The names of notices have one length, so they sort as their numbers do.
bool is_notice(std::string_view name) {
    return name.starts_with(kNoticePrefix) &&
           name.size() == kNoticePrefix.size() + kSequenceDigits &&
           name.find_first_not_of("0123456789", kNoticePrefix.size()) == std::string_view::npos;
}

}  // namespace

std::vector<std::string> Notices::take(std::vector<std::string> children, Instant now) {
    std::erase_if(children, [](const std::string& name) { return !is_notice(name); });
    // Other brokers delete notices too.
    const auto oldest = std::ranges::min_element(children);
    while (!x_seen.empty() && (oldest == children.end() || x_seen.front().name < *oldest)) {
        x_seen.pop_front();
    }
    std::erase_if(children, [this](const std::string& name) { return name <= x_latest; });
    std::ranges::sort(children);
    for (const std::string& name : children) {
        x_seen.push_back({name, now});
        x_latest = name;
    }
    return children;
}

std::vector<std::string> Notices::expire(Instant now, std::size_t count_max) {
    std::vector<std::string> expired;
    while (!x_seen.empty() && expired.size() < count_max && now - x_seen.front().at >= kAgeMax) {
        expired.push_back(std::move(x_seen.front().name));
        x_seen.pop_front();
    }
    return expired;
}

}  // namespace millrace::broker::acl
