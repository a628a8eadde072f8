#include "operator/importer/conversion/sizes.h"

#include <fmt/format.h>

#include <cmath>
#include <cstdlib>

namespace millrace::kube_operator::conversion {

std::string whole_size(const std::string& size) {
    constexpr std::string_view kPrefixes = "kMGTP";
    char* end = nullptr;
    double amount = std::strtod(size.c_str(), &end);
    std::string unit = end;
    const std::string_view number(size.data(), size.size() - unit.size());
    if (number.find_first_of(".eE+") == std::string_view::npos || !(amount > 0 && amount < 1e18)) {
        return size;
    }
    if (const std::size_t at = unit.empty() ? 0 : kPrefixes.find(unit.front());
        std::trunc(amount) != amount && at > 0 && at < kPrefixes.size()) {
        amount *= unit.ends_with('i') ? 1024 : 1000;
        unit.front() = unit == "Mi" ? 'K' : kPrefixes[at - 1];
    }
    return fmt::format("{:.0f}{}", std::ceil(amount), unit);
}

}  // namespace millrace::kube_operator::conversion
