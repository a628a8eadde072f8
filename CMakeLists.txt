cmake_minimum_required(VERSION 3.25)
project(millrace VERSION 0.1.0 LANGUAGES C CXX)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(toolchain)
include(unity)
include(modules)

option(MILLRACE_TESTS "Build the tests too; they need the packages of section [test] in scripts/packages.txt" ON)
millrace_precompiled_owner(precompiled_code cmake/precompiled.h)
millrace_precompiled_owner(precompiled_json cmake/precompiled_json.h)
set(MILLRACE_PRECOMPILED precompiled_code)

# Lowest layer first: a module may link only what stands above it in this list.
add_subdirectory(lib)
add_subdirectory(coordinator)
add_subdirectory(broker)
add_subdirectory(operator)
add_subdirectory(cli)
add_subdirectory(packaging/combined)
if(MILLRACE_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
