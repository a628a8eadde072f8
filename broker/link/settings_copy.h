// Reads the settings of topics at the source, and keeps those of the mirror topics equal to them.
#pragma once

#include "broker/link/link_context.h"
#include "broker/link/mirror_settings.h"

namespace millrace::broker::link {

class SettingsCopy {
 public:
    using ByTopic = std::map<std::string, MirrorSettings>;

    explicit SettingsCopy(LinkContext& link) : x_link(link) {}

    // A topic whose settings the source refuses is left out, and the status names the first one.
    void read(const std::vector<std::string>& topics,
              const std::function<void(const ByTopic&, const Status&)>& then);
    void run(const Done& then);

 private:
    Status take(const Result<kafka::DescribeConfigsResponse>& response, ByTopic& found) const;
    void apply(const ByTopic& found, const Status& read_status, const Done& then);

    LinkContext& x_link;
    std::string x_last_read;  // the next round begins behind this topic
};

}  // namespace millrace::broker::link
