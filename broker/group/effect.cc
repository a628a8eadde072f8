#include "broker/group/effect.h"

#include <algorithm>
#include <array>

namespace millrace::broker::group {

std::string_view name_of(GroupType type) {
    constexpr std::array<std::string_view, 3> kNames{"classic", "consumer", "share"};
    return kNames.at(static_cast<std::size_t>(type));
}

void append_effects(std::vector<Effect>& to, std::vector<Effect> more) {
    std::ranges::move(more, std::back_inserter(to));
}

Response with_error(Response response, ErrorCode error) {
    std::visit(
        [error](auto& answer) {
            if constexpr (requires { answer.error; }) {
                answer = std::remove_reference_t<decltype(answer)>();
                answer.error = error;
            } else {
                answer.offsets.assign(answer.offsets.size(), error);
            }
        },
        response);
    return response;
}

}  // namespace millrace::broker::group
