# Clang compiles with the C++ library of GCC 16 or later. This sets MILLRACE_GCC_OPTION, which selects that library.
if(CMAKE_CROSSCOMPILING)
  file(GLOB gcc_library ${CMAKE_SYSROOT}/opt/gcc/lib/gcc/*/*/libgcc.a)  # from scripts/sysroot.sh
else()
  find_program(gcc NAMES g++-16 g++ NO_CACHE)
  execute_process(COMMAND ${gcc} -dumpfullversion OUTPUT_VARIABLE gcc_version OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(NOT gcc_version VERSION_GREATER_EQUAL 16)
    message(FATAL_ERROR "Millrace needs GCC 16 or later for its C++ library, but neither g++-16 nor g++ in PATH is that. "
      "Install it, for example with `scripts/toolchain.sh --install build`.")
  endif()
  execute_process(COMMAND ${gcc} -print-libgcc-file-name OUTPUT_VARIABLE gcc_library OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
file(REAL_PATH ${gcc_library} gcc_library)
cmake_path(GET gcc_library PARENT_PATH gcc_directory)
set(MILLRACE_GCC_OPTION --gcc-install-dir=${gcc_directory})
add_compile_options(${MILLRACE_GCC_OPTION})
add_link_options(${MILLRACE_GCC_OPTION})
