# Compiler, flags and libraries, once for every target.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
  message(FATAL_ERROR "Millrace needs Clang 19 or later, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} "
    "${CMAKE_CXX_COMPILER_VERSION}. Run `CC=clang-19 CXX=clang++-19 cmake --fresh` with the same options. ${MILLRACE_CLANG_ADVICE}")
endif()
include(standard_library)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are no C++ modules, and the scan would preprocess every file once more.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(MILLRACE_FLAVOUR release CACHE STRING "release, asan, tsan or fuzz")
option(MILLRACE_WERROR "Treat warnings as errors" OFF)

# The flavours carry their whole set of flags, so that CMake's own defaults do not mix in.
set(CMAKE_C_FLAGS_RELEASE "")
set(CMAKE_CXX_FLAGS_RELEASE "")

add_library(millrace_flags INTERFACE)
target_compile_options(millrace_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wswitch-enum -Wold-style-cast
  -Wnon-virtual-dtor -Woverloaded-virtual $<$<BOOL:${MILLRACE_WERROR}>:-Werror>
  -Wno-gnu-statement-expression-from-macro-expansion -Wno-missing-designated-field-initializers
  -g1 -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -fdebug-compilation-dir=.)
# Both levels include the CRC instructions that lib/wire/crc32c.cc uses.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  target_compile_options(millrace_flags INTERFACE -march=x86-64-v2)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  # As on x86-64, char is signed and multiplications are not fused with additions, so both architectures compute the same results.
  target_compile_options(millrace_flags INTERFACE -march=armv8-a+crc -fsigned-char -ffp-contract=off)
else()
  message(FATAL_ERROR "Millrace builds for x86_64 and aarch64, not for ${CMAKE_SYSTEM_PROCESSOR}")
endif()
target_include_directories(millrace_flags INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/generated)
# Clang looks for the linker in its own directory first, so both have the same version.
target_link_options(millrace_flags INTERFACE -fuse-ld=lld -Wl,--as-needed -Wl,-z,relro,-z,now)

if(MILLRACE_FLAVOUR STREQUAL "release")
  # A section for each function lets the linker drop those that a binary does not call, and fold equal ones.
  target_compile_options(millrace_flags INTERFACE -O2 -ffunction-sections -fdata-sections)
  # Relative relocations take a bit each instead of 24 bytes; glibc reads that form from 2.36 on.
  target_link_options(millrace_flags INTERFACE -Wl,--gc-sections -Wl,--icf=safe -Wl,-z,pack-relative-relocs)
elseif(MILLRACE_FLAVOUR STREQUAL "asan")
  target_compile_options(millrace_flags INTERFACE -O1 -fsanitize=address,undefined -fno-sanitize-recover=all)
  target_link_options(millrace_flags INTERFACE -fsanitize=address,undefined)
elseif(MILLRACE_FLAVOUR STREQUAL "tsan")
  target_compile_options(millrace_flags INTERFACE -O1 -fsanitize=thread)
  target_link_options(millrace_flags INTERFACE -fsanitize=thread)
elseif(MILLRACE_FLAVOUR STREQUAL "fuzz")
  target_compile_options(millrace_flags INTERFACE -O1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
  target_link_options(millrace_flags INTERFACE -fsanitize=address,undefined)
else()
  message(FATAL_ERROR "MILLRACE_FLAVOUR is ${MILLRACE_FLAVOUR}; it must be release, asan, tsan or fuzz")
endif()

# For code that waits for servers and for people, or that runs once at the start: it is optimized less, and compiles
# faster. It inlines little and uses LLVM's quick instruction selector. Its stack traces have the names of functions and no line
# numbers. Linked last, this overrides the flavour's options.
add_library(millrace_lightly_optimised INTERFACE)
if(MILLRACE_FLAVOUR STREQUAL "release")
  target_compile_options(millrace_lightly_optimised INTERFACE -O1 -g0 "SHELL:-mllvm -inline-threshold=5" "SHELL:-mllvm -fast-isel")
else()
  # A sanitizer's checks make the code several times as large, so the quick register allocator pays too. Its reports keep their lines.
  target_compile_options(millrace_lightly_optimised INTERFACE "SHELL:-mllvm -inline-threshold=5" "SHELL:-mllvm -fast-isel"
    "SHELL:-mllvm -regalloc=fast" "SHELL:-mllvm -optimize-regalloc=false")
endif()

# The quick instruction selector gives every variable a place of its own on the stack. Lightly optimized code that recurses deeply on
# its input links this afterwards.
add_library(millrace_small_frames INTERFACE)
target_compile_options(millrace_small_frames INTERFACE "SHELL:-mllvm -fast-isel=false")

# For modules that report errors as values and contain no try block. They are compiled without the code that runs
# destructors while an exception passes, which makes them smaller and quicker to compile. An exception from a library still reaches its
# handler in main. -fignore-exceptions itself would not match the shared precompiled headers.
add_library(millrace_without_unwinding INTERFACE)
if(MILLRACE_FLAVOUR STREQUAL "release")
  target_compile_options(millrace_without_unwinding INTERFACE "SHELL:-mllvm -force-attribute=nounwind")
endif()

# The code of a unit test runs once, so optimising it takes longer than it saves. Linked last, this overrides the flavour's level.
add_library(millrace_unoptimised INTERFACE)
target_compile_options(millrace_unoptimised INTERFACE -O0)

# The compiler spends a part of its time on allocations and page faults, which jemalloc with huge pages saves.
if(CMAKE_CROSSCOMPILING)
  set(JEMALLOC libjemalloc.so.2)  # this machine's; find_library would return the target's
else()
  find_library(JEMALLOC jemalloc REQUIRED)
endif()
set(CMAKE_CXX_COMPILER_LAUNCHER env LD_PRELOAD=${JEMALLOC} MALLOC_CONF=thp:always,dirty_decay_ms:-1)

# For commands that CMake does not compose itself. GNU objcopy reads only programs of this machine's architecture.
set(MILLRACE_OBJCOPY objcopy)
set(MILLRACE_TARGET_OPTIONS ${MILLRACE_GCC_OPTION})
if(CMAKE_CROSSCOMPILING)
  set(MILLRACE_OBJCOPY llvm-objcopy-19)
  list(APPEND MILLRACE_TARGET_OPTIONS --target=${CMAKE_CXX_COMPILER_TARGET} --sysroot=${CMAKE_SYSROOT})
endif()

# ccache, when present, also across clones in other folders: paths below the checkout are made relative, and precompiled headers
# are compared by the checksum of their text (millrace_precompiled_owner).
# In its depend mode, ccache takes the list of headers from the compiler, so a miss does not run the preprocessor a second time.
set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -include-pch <PCH_FILE>)
set(MILLRACE_UNCACHED_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
find_program(CCACHE ccache)
if(CCACHE)
  list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_PCH_EXTSUM=1 CCACHE_DEPEND=1
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
endif()
set(CMAKE_PCH_INSTANTIATE_TEMPLATES ON)

find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_package(yaml-cpp REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(Boost 1.81 REQUIRED CONFIG)
if(Boost_VERSION VERSION_GREATER_EQUAL 1.87)
  message(FATAL_ERROR "Boost is ${Boost_VERSION}, but lib/http needs a version from 1.81 to 1.86. Later ones parse trailers differently.")
endif()
find_package(PkgConfig REQUIRED)
pkg_check_modules(httplib REQUIRED IMPORTED_TARGET cpp-httplib)
pkg_check_modules(isal REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(re2 REQUIRED IMPORTED_TARGET re2)
# Its -pthread would not fit the precompiled headers, and glibc needs none.
set_target_properties(PkgConfig::re2 PROPERTIES INTERFACE_COMPILE_OPTIONS "")
pkg_check_modules(pcre2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(pugixml REQUIRED IMPORTED_TARGET pugixml)
# The archive is smaller than the shared library, and spares every start of `millrace` the loading of it.
find_library(PROTOBUF_ARCHIVE libprotobuf.a REQUIRED)
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET jemalloc)
pkg_check_modules(snappy IMPORTED_TARGET snappy)
pkg_check_modules(lz4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
