#include "console/assets/assets.h"

#include <array>

namespace millrace::console {

std::span<const Asset> assets() {
    using std::string_view_literals::operator""sv;
    static constexpr auto kAssets = std::to_array<Asset>({
#include "console/assets/embedded.inc"
    });
    return kAssets;
}

}  // namespace millrace::console
