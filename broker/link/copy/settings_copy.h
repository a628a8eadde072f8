// Reads the settings of topics at the source, and keeps those of the mirror topics equal to them.
#pragma once

#include "broker/link/copy/link_context.h"
#include "broker/link/model/mirror_settings.h"
#include "lib/runtime/life.h"

namespace millrace::broker::link {

class SettingsCopy {
 public:
    using ByTopic = std::map<std::string, MirrorSettings>;

    explicit SettingsCopy(LinkContext& link) : x_link(link) {}

    // A topic whose settings the source refuses is left out, and the status names the first one.
    // Here and in copy, the error is Errc::busy if any failure may pass.
    void read(const std::vector<std::string>& topics,
              const std::function<void(const ByTopic&, const Status&)>& then);
    // Brings the settings of these topics up to date.
    void copy(std::vector<std::string> topics, const Done& then);
    // The same for the next topics in turn.
    void run(const Done& then);

 private:
    struct Reading {
        ByTopic found;
        std::vector<std::string> unknown;  // to the broker that was asked
        Status status;
    };

    void ask(const kafka::Target& broker, const std::vector<std::string>& topics,
             const std::shared_ptr<Reading>& reading, const std::function<void()>& then);
    void take(const Result<kafka::DescribeConfigsResponse>& response, Reading& reading) const;
    void apply(const ByTopic& found, const Status& read_status, const Done& then);

    LinkContext& x_link;
    std::string x_last_read;  // the next round begins behind this topic
    runtime::Life x_life;
};

}  // namespace millrace::broker::link
