// The sources of all links as this broker can use them. Their secrets are decrypted here.
#pragma once

#include <map>

#include "broker/link/model/link_record.h"
#include "broker/link/model/source_access.h"

namespace millrace::broker::link {

class LinkSources {
 public:
    struct Opened {
        LinkRecord record;
        // It changes whenever the source does.
        std::uint64_t generation = 0;
        Result<mirror::Source> source = fail(Errc::busy, "the link's settings are being loaded");
        bool needs_old_secret = false;
    };

    // on_change gets the name of a link that is new, gone, paused, resumed or has another source.
    LinkSources(const runtime::Runtime& runtime, const settings::BrokerConfig& config,
                std::function<void(const std::string&)> on_change)
        : x_access{runtime, config}, x_on_change(std::move(on_change)) {}

    void follow(const LinkRecords& links);
    const std::map<std::string, Opened>& all() const { return x_links; }
    const SourceAccess& access() const { return x_access; }

 private:
    jobs::Job<> open(std::string name, Opened link);

    SourceAccess x_access;
    std::function<void(const std::string&)> x_on_change;
    std::map<std::string, Opened> x_links;
    std::uint64_t x_generation = 0;
    jobs::Jobs x_openings;
};

}  // namespace millrace::broker::link
