#include "broker/link/model/link_sources.h"

#include "lib/base/log.h"

namespace millrace::broker::link {

void LinkSources::follow(const LinkRecords& links) {
    for (auto at = x_links.begin(); at != x_links.end();) {
        const auto next = std::next(at);
        if (!links.contains(at->first)) {
            x_on_change(x_links.extract(at).key());
        }
        at = next;
    }
    for (const auto& [name, record] : links) {
        const auto [at, is_new] = x_links.try_emplace(name);
        const LinkRecord before = std::exchange(at->second.record, record);
        if (is_new || before.settings != record.settings ||
            before.source_id() != record.source_id()) {
            at->second = {.record = record, .generation = ++x_generation};
            x_openings.start(open(name, at->second), [](const Status& /*never*/) {});
            x_on_change(name);
        } else if (before.is_paused != record.is_paused) {
            x_on_change(name);
        }
    }
}

jobs::Job<> LinkSources::open(std::string name, Opened link) {
    const Result<PlainSettings> plain = co_await x_access.decrypt(link.record.settings);
    if (plain) {
        link.source = co_await x_access.open(plain->values, link.record.source_id());
    } else {
        link.source = fail(plain.error());
    }
    const auto found = x_links.find(name);
    if (found != x_links.end() && found->second.generation == link.generation) {
        if (!link.source) {
            log_error("link", "the link {} cannot be used: {}", name, link.source.error().message);
        }
        found->second = {found->second.record, ++x_generation, link.source,
                         plain && plain->needs_old_secret};
        x_on_change(name);
    }
    co_return {};
}

}  // namespace millrace::broker::link
