// Finds the stored schemas that a schema refers to, directly or not.
#pragma once

#include <string_view>

#include "registry/api/examination.h"
#include "registry/state/state.h"

namespace millrace::registry {

inline constexpr std::size_t kReferenceDepthMax = 100;
inline constexpr std::size_t kReferencesMax = 20'000;
inline constexpr std::size_t kDependenciesMax = 1000;
inline constexpr std::size_t kDependencyBytesMax = 16 << 20;
// Bounds the text that one request has parsed, including that of references.
inline constexpr std::size_t kComparedBytesMax = 64 << 20;

// A reference counts as some bytes each time that it is followed.
std::size_t cost_of(const Content& content, const Dependencies& dependencies);

// A reference without a context of its own is in that of the schema that has it.
OrRefusal<Dependencies> dependencies_of(const State& state, std::string_view context,
                                        const Content& content);

}  // namespace millrace::registry
