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
            open(name, at->second);
            x_on_change(name);
        } else if (before.is_paused != record.is_paused) {
            x_on_change(name);
        }
    }
}

void LinkSources::open(const std::string& name, Opened& link) {
    link = {.record = link.record, .generation = ++x_generation};
    const auto take = [this, name, generation = link.generation](Result<mirror::Source> source) {
        const auto found = x_links.find(name);
        if (found == x_links.end() || found->second.generation != generation) {
            return;
        }
        if (!source) {
            log_error("link", "the link {} cannot be used: {}", name, source.error().message);
        }
        found->second.source = std::move(source);
        found->second.generation = ++x_generation;
        x_on_change(name);
    };
    const Result<PlainSettings> plain = decrypt_secrets(x_config.in_force(), link.record.settings);
    if (!plain) {
        take(fail(plain.error()));
        return;
    }
    link.needs_old_secret = plain->needs_old_secret;
    open_source(x_runtime, x_config, plain->values, link.record.source_id(), x_life.guard(take));
}

}  // namespace millrace::broker::link
