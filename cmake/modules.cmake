# millrace_module(NAME LINK a b PRIVATE_LINK c): one folder, one library target named after its path
# (lib/base -> lib_base). Every *.cc directly in the folder belongs to it. LINK is the list of modules whose headers it may
# include. It is the only declaration of the layers: tests/tidy reads it and checks the #include lines against it. PRIVATE_LINK is for
# third-party libraries used in .cc only. ALONE names files that stay out of the unity build, because they have flags of their own.
# LAYERS names subdirectories that belong to the module, lowest first. Each may include only itself and those before it.
# With BY_LAYER each of them is compiled apart, so that a change in a large module compiles only a part of it again.
# A product may set MILLRACE_OPTIMISATION to a library of options from toolchain.cmake.
function(millrace_module)
  cmake_parse_arguments(ARG "BY_LAYER" "" "LINK;PRIVATE_LINK;ALONE;LAYERS" ${ARGN})
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REPLACE "/" "_" target ${path})
  list(TRANSFORM ARG_ALONE PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  add_library(${target} STATIC ${ARG_ALONE})
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
  foreach(layer ${ARG_LAYERS})
    file(GLOB more CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${layer}/*.cc)
    if(ARG_BY_LAYER)
      millrace_sources(${target} ${more})
    else()
      list(APPEND sources ${more})
    endif()
  endforeach()
  list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
  list(REMOVE_ITEM sources "" ${ARG_ALONE})
  millrace_sources(${target} ${sources})
  target_link_libraries(${target} PUBLIC millrace_flags fmt::fmt ${ARG_LINK} PRIVATE ${ARG_PRIVATE_LINK} ${MILLRACE_OPTIMISATION})
  if("nlohmann_json::nlohmann_json" IN_LIST ARG_PRIVATE_LINK AND MILLRACE_PRECOMPILED STREQUAL "precompiled_code")
    set(MILLRACE_PRECOMPILED precompiled_json)
  endif()
  millrace_precompiled(${target})
endfunction()

# millrace_binary(NAME LINK … [FIRST …]): build/<preset>/bin/NAME from main.cc of this folder. The linker keeps the first copy of each
# template instance that it sees. FIRST lists the modules on the hot paths, so that their fully optimized copies are the ones kept.
function(millrace_binary name)
  cmake_parse_arguments(ARG "" "" "LINK;PRIVATE_LINK;FIRST" ${ARGN})
  add_executable(${name} ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
  target_link_libraries(${name} PRIVATE millrace_flags fmt::fmt ${ARG_LINK} ${ARG_FIRST} ${ARG_PRIVATE_LINK} millrace_lightly_optimised)
  if(MILLRACE_FLAVOUR STREQUAL "release")
    # Strings share their ends. Equal functions are folded even if their addresses are taken, which no program compares.
    target_link_options(${name} PRIVATE LINKER:-O2)
    target_link_libraries(${name} PRIVATE -Wl,--icf=all PkgConfig::jemalloc)
    # The initializers of static libraries are placed together, so that a start does not map the code that lies between them.
    target_link_options(${name} PRIVATE LINKER:-z,keep-text-section-prefix)
    # The loader searches the libraries in this order for each of thousands of symbols, most of which these four define.
    # jemalloc must precede the two libraries whose allocator it replaces.
    target_link_options(${name} PRIVATE -Wl,--as-needed,-lcrypto,-ljemalloc,-lstdc++,-lc)
    if(ARG_FIRST)
      list(REMOVE_DUPLICATES ARG_FIRST)
      list(TRANSFORM ARG_FIRST REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE archives)
      list(JOIN archives "," archives)
      target_link_options(${name} PRIVATE "-Wl,--whole-archive,${archives},--no-whole-archive")
    endif()
  endif()
  # An archive of `make dist` carries the libraries in lib/ beside bin/. The old kind of tag also holds for what those load.
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin BUILD_RPATH "$ORIGIN/../lib")
  target_link_options(${name} PRIVATE LINKER:--disable-new-dtags)
  # The precompiled headers are shared with the libraries, so the same kind of position-independent code is asked for.
  target_compile_options(${name} PRIVATE -fPIC)
  millrace_precompiled(${name})
  # Symbols lie beside the binary, in NAME.debug; debuggers find them by the link.
  if(MILLRACE_FLAVOUR STREQUAL "release")
    add_custom_command(TARGET ${name} POST_BUILD
      COMMAND ${MILLRACE_OBJCOPY} --only-keep-debug $<TARGET_FILE:${name}> $<TARGET_FILE:${name}>.debug
      COMMAND ${MILLRACE_OBJCOPY} --strip-unneeded --add-gnu-debuglink=$<TARGET_FILE:${name}>.debug $<TARGET_FILE:${name}>
      VERBATIM)
  endif()
  if(NOT TARGET binaries)
    add_custom_target(binaries)
  endif()
  add_dependencies(binaries ${name})
endfunction()

# millrace_unit_test(NAME FOLDERS folders… LINK …): the Catch2 program NAME_test from every *_test.cc below these folders of
# tests/unit. It is linked with the modules of the same paths. With CHECK_CASES, its cases with the tag [check] are in make check and
# not in make test, because they have a deadline in real time or need a further program.
function(millrace_unit_test module)
  cmake_parse_arguments(ARG "CHECK_CASES" "" "FOLDERS;LINK" ${ARGN})
  list(TRANSFORM ARG_FOLDERS REPLACE ".+" "${CMAKE_SOURCE_DIR}/tests/unit/\\0/*_test.cc" OUTPUT_VARIABLE patterns)
  list(TRANSFORM ARG_FOLDERS REPLACE "/" "_" OUTPUT_VARIABLE modules)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  add_executable(${module}_test)
  millrace_sources(${module}_test ${sources})
  target_link_libraries(${module}_test PRIVATE millrace_flags millrace_unoptimised fmt::fmt Catch2::Catch2WithMain ${modules} ${ARG_LINK})
  # The one file that knows where this checkout lies; the others are the same for every clone.
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/source_directory.cc CONTENT "#include \"tests/support/source_directory.h\"\n
const char* const millrace::testing::kSourceDirectory = \"${CMAKE_SOURCE_DIR}\";\n")
  target_sources(${module}_test PRIVATE ${CMAKE_BINARY_DIR}/generated/source_directory.cc)
  target_compile_options(${module}_test PRIVATE -fPIC)
  millrace_precompiled(${module}_test precompiled_test)
  set_target_properties(${module}_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  if(ARG_CHECK_CASES AND MILLRACE_FLAVOUR STREQUAL "release")
    add_test(NAME unit/${module} COMMAND ${module}_test "~[check]")
    add_test(NAME unit_check/${module} COMMAND ${module}_test "[check]")
  else()
    add_test(NAME unit/${module} COMMAND ${module}_test)
  endif()
  millrace_suite(quick unit/${module})
  if(NOT TARGET unit_tests)
    add_custom_target(unit_tests)
  endif()
  add_dependencies(unit_tests ${module}_test)
endfunction()

# millrace_precompiled_owner(NAME HEADER): parses HEADER once for every target of one kind. Beside the result lies the checksum of
# the header's text, which is what the compiler cache compares: the result itself holds the paths of this checkout, and is never cached.
# AFTER names the targets that generate files which HEADER includes.
function(millrace_precompiled_owner name header)
  cmake_parse_arguments(ARG "" "" "LINK;AFTER" ${ARGN})
  file(WRITE ${CMAKE_BINARY_DIR}/${name}.cc "")
  add_library(${name} STATIC ${CMAKE_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PUBLIC millrace_flags fmt::fmt ${ARG_LINK})
  target_compile_options(${name} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
  # With angle brackets, the header that CMake generates is the same in every clone.
  target_precompile_headers(${name} PRIVATE <${header}>)
  set_target_properties(${name} PROPERTIES CXX_COMPILER_LAUNCHER "${MILLRACE_UNCACHED_LAUNCHER}")
  set(sum ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${name}.dir/cmake_pch.hxx.pch.sum)
  add_custom_command(OUTPUT ${sum}
    COMMAND ${CMAKE_CXX_COMPILER} ${MILLRACE_TARGET_OPTIONS} -std=c++23 -E -P -x c++-header -I ${CMAKE_SOURCE_DIR}
            -I ${CMAKE_BINARY_DIR}/generated
            -MD -MF ${sum}.d -MT ${sum} -o ${sum}.text ${CMAKE_SOURCE_DIR}/${header}
    COMMAND sh -c "md5sum <${sum}.text >${sum}"
    DEPENDS ${CMAKE_SOURCE_DIR}/${header} DEPFILE ${sum}.d VERBATIM)
  add_custom_target(${name}_sum DEPENDS ${sum})
  if(ARG_AFTER)
    add_dependencies(${name}_sum ${ARG_AFTER})
  endif()
  add_dependencies(${name} ${name}_sum)
endfunction()

# What a target compiles with when it takes the headers of that owner; without one, of the folder's MILLRACE_PRECOMPILED.
function(millrace_precompiled target)
  set(owner ${MILLRACE_PRECOMPILED})
  if(ARGC GREATER 1)
    set(owner ${ARGV1})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
  target_compile_options(${target} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
  add_dependencies(${target} ${owner}_sum)
endfunction()
