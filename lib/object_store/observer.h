// Keeps the Observations of one store, and logs each rule of the bucket when it appears.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "lib/http/http_response_parser.h"
#include "lib/object_store/store.h"
#include "lib/runtime/loop.h"

namespace millrace::object_store {

enum class Rule : std::size_t { expiry, lock, versioning };
enum class Access { read, write, removal };

class Observer {
 public:
    Observer(runtime::Loop& loop, std::string url) : x_loop(loop), x_url(std::move(url)) {}

    const Observations& observed() const { return x_observed; }

    // Takes the clock and the announced rules from the answer to a request that was made at `sent`.
    void hear(const runtime::ReceivedResponse& answer, Instant sent);
    // What the bucket's configuration has of a rule: nothing if that is unknown, and an empty text
    // if it has no such rule.
    void learn(Rule rule, const std::optional<std::string>& evidence);

    // Returns a callback that notes the result of a call first.
    template <class T>
    Store::Done<T> watch(Access access, Store::Done<T> done) {
        return [this, access, done = std::move(done)](Result<T> result) mutable {
            note(access, result ? nullptr : &result.error());
            done(std::move(result));
        };
    }

 private:
    struct Evidence {
        std::string announced;
        Instant announced_at;
        std::optional<std::string> configured;
        bool was_asked = false;
    };

    void note(Access access, const Error* error);
    void conclude(Rule rule);

    runtime::Loop& x_loop;
    const std::string x_url;
    std::array<Evidence, 3> x_evidence;  // by Rule
    Observations x_observed;
};

}  // namespace millrace::object_store
