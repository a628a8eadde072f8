#include "registry/api/reply.h"

#include "lib/base/unicode.h"
#include "registry/state/json_text.h"

namespace millrace::registry {

Reply refusal(Code code, std::string_view message) {
    constexpr std::size_t kMessageBytesMax = 16'384;
    const auto number = static_cast<std::int32_t>(code);
    return {number < 1000 ? number : number / 100,
            ObjectText()
                .number("error_code", number)
                .text("message", unicode::excerpt(message, kMessageBytesMax))
                .close()};
}

}  // namespace millrace::registry
