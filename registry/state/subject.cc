#include "registry/state/subject.h"

#include <algorithm>
#include <cctype>

namespace millrace::registry {

std::string_view context_of(std::string_view subject) {
    return subject.starts_with(":.") ? subject.substr(1, subject.find(':', 1) - 1)
                                     : kDefaultContext;
}

std::string_view name_in_context(std::string_view subject) {
    if (!subject.starts_with(":.")) {
        return subject;
    }
    const std::size_t end = subject.find(':', 1);
    return end == std::string_view::npos ? std::string_view() : subject.substr(end + 1);
}

std::string qualified(std::string_view context, std::string_view subject) {
    if (subject.starts_with(":.")) {
        context = context_of(subject);
        subject = name_in_context(subject);
    }
    if (context == kDefaultContext && !subject.starts_with(":.")) {
        return std::string(subject);
    }
    return ":" + std::string(context) + ":" + std::string(subject);
}

bool has_prefix(std::string_view subject, std::string_view prefix) {
    if (prefix.starts_with(":*:")) {
        return name_in_context(subject).starts_with(prefix.substr(3));
    }
    return context_of(subject) == context_of(prefix) &&
           name_in_context(subject).starts_with(name_in_context(prefix));
}

std::string topic_of(std::string_view subject) {
    constexpr std::size_t kTopicBytesMax = 249;
    std::string_view name = name_in_context(subject);
    for (const std::string_view suffix : {"-key", "-value"}) {
        if (name.size() > suffix.size() && name.ends_with(suffix)) {
            name.remove_suffix(suffix.size());
            break;
        }
    }
    std::string topic(name.substr(0, kTopicBytesMax));
    const auto is_illegal = [](unsigned char c) {
        return std::isalnum(c) == 0 && c != '.' && c != '-';
    };
    std::ranges::replace_if(topic, is_illegal, '_');
    return topic.empty() || topic == "." || topic == ".." ? "_" : topic;
}

}  // namespace millrace::registry
