#pragma once
#include <catch2/catch.hpp>
#include <tuple>

// Comparing tuples in a REQUIRE asks for this size before it checks whether the other operand is a tuple.
template <>
struct std::tuple_size<Catch::Decomposer> : std::integral_constant<std::size_t, 0> {};

// CHECK is the project's own (lib/base/check.h); tests say REQUIRE.
#undef CHECK

#include "cmake/precompiled_protocols.h"
