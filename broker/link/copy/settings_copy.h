// Reads the settings of topics at the source, and lets those of the mirror topics follow.
#pragma once

#include "broker/link/copy/link_context.h"
#include "broker/link/model/mirror_settings.h"

namespace millrace::broker::link {

class SettingsCopy {
 public:
    using ByTopic = std::map<std::string, MirrorSettings>;
    // A topic whose settings the source refuses is left out, and the status names the first one.
    // Here and in copy, the error is Errc::busy if any failure may pass.
    struct Reading {
        ByTopic found;
        Status status;
    };

    explicit SettingsCopy(LinkContext& link) : x_link(link) {}

    Job<Reading> read(std::vector<std::string> topics);
    // Brings the settings of these topics up to date.
    Job<> copy(std::vector<std::string> topics);
    // The same for the next topics in turn.
    Job<> run();

 private:
    // Returns the topics that the broker does not know.
    Job<std::vector<std::string>> ask(kafka::Target broker, const std::vector<std::string>& topics,
                                      Reading& reading);
    Job<> apply(const ByTopic& found);

    LinkContext& x_link;
    std::string x_last_read;  // the next round begins behind this topic
};

}  // namespace millrace::broker::link
