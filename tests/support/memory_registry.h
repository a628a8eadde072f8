// The cores of the registry on a log in memory, without threads or a cluster.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "lib/base/check.h"
#include "lib/base/text.h"
#include "registry/api/decision.h"
#include "registry/avro/avro.h"

namespace millrace::testing {

struct MemoryRegistry {
    registry::State state;
    std::vector<registry::Record> log;
    const registry::TopicOperations* operations = nullptr;  // null: everything is allowed

    Status append(const registry::Record& record) {
        log.push_back(record);
        Status applied = state.apply(record.key, record.value);
        state.check_invariants();
        return applied;
    }

    // The line is a method and a target, such as "GET /subjects?deleted=true".
    registry::Reply ask(std::string_view line, std::string_view body = "") {
        const auto words = split_text(line, ' ', 2);
        const auto target = split_text(words.back(), '?', 2);
        runtime::HttpRequest request{.method = std::string(words[0]),
                                     .path = runtime::percent_decode(target[0]).value_or("/"),
                                     .headers = {{":path", std::string(target[0])}},
                                     .body = std::string(body)};
        for (const std::string& pair : words_of(target.size() > 1 ? target[1] : "", "&")) {
            const auto parts = split_text(pair, '=', 2);
            request.query[std::string(parts[0])] = parts.back();
        }
        const auto call = registry::Call::read(request);
        if (!call) {
            return call.error();
        }
        auto rights = operations != nullptr
                          ? registry::Rights(*operations, "_schemas", state, *call)
                          : registry::Rights();
        registry::Decision decision = registry::decide({state, *call, rights});
        if (decision.examination) {
            const auto findings = decision.examination->run(
                {.avro = registry::parse_avro, .stored_avro = registry::parse_stored_avro});
            decision = registry::decide({state, *call, rights, &findings});
        }
        CHECK(!decision.examination && (decision.records.empty() || call->is_change()));
        for (const registry::Record& record : decision.records) {
            CHECK(append(record).has_value());
        }
        return decision.reply;
    }

    // Keeps the last record of each key, drops tombstones, and reads the rest from the start.
    void compact_and_restart() {
        std::vector<registry::Record> kept;
        std::set<std::string> seen;
        for (auto at = log.rbegin(); at != log.rend(); ++at) {
            if (seen.insert(at->key).second && at->value) {
                kept.push_back(*at);
            }
        }
        std::ranges::reverse(kept);
        state = registry::State();
        log.clear();
        for (const registry::Record& record : kept) {
            (void)append(record);
        }
    }
};

}  // namespace millrace::testing
