// Regular expressions in the dialect of RE2/J, which Kafka 4 uses for the patterns that clients
// send. Matching takes time linear in the text, and compiling takes bounded time and memory.
#pragma once

#include <memory>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::kafka {

// Copies share the compiled expression, and any thread may use them.
class Re2Pattern {
 public:
    // Errors: invalid_argument, for wrong syntax and for an expression that is too complex. The
    // message does not repeat the expression.
    static Result<Re2Pattern> compile(std::string_view expression);

    // Whether the expression is sure to compile in a fraction of a millisecond. Others can take
    // tens of milliseconds, which is too long for an event loop.
    static bool is_simple(std::string_view expression);

    // Whether the whole text matches.
    bool matches(std::string_view text) const;
    // Whether matching so many bytes in all could keep a thread much longer than an ordinary
    // expression does.
    bool is_too_slow_for(std::size_t bytes) const;

 private:
    explicit Re2Pattern(std::shared_ptr<const void> code) : x_code(std::move(code)) {}

    std::shared_ptr<const void> x_code;
};

}  // namespace millrace::kafka
