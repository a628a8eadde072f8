// Kubernetes quantities ("10Gi", "500m", "1e3"): exact to one billionth. Pure.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

namespace millrace::kube_operator::api {

__extension__ typedef __int128 Int128;

class Quantity {
 public:
    Quantity() = default;
    // Nothing when the text is no quantity or is beyond 10^28.
    static std::optional<Quantity> parse(std::string_view text);

    auto operator<=>(const Quantity&) const = default;
    int sign() const { return x_nanos > 0 ? 1 : x_nanos < 0 ? -1 : 0; }
    std::int64_t bytes() const {
        return static_cast<std::int64_t>(std::clamp<Int128>(x_nanos / 1'000'000'000, 0, 1LL << 60));
    }

 private:
    Int128 x_nanos = 0;
};

}  // namespace millrace::kube_operator::api
