// The scenarios of a world are a table of variants, each with a name.
#pragma once

#include <string>
#include <vector>

namespace millrace::sim {

template <class Variants>
std::vector<std::string> names_of(const Variants& variants) {
    std::vector<std::string> names;
    names.reserve(variants.size());
    for (const auto& variant : variants) {
        names.emplace_back(variant.name);
    }
    return names;
}

}  // namespace millrace::sim
