# Chooses Clang unless the user has named a compiler. This runs before project(), which would take the system's default.
set(MILLRACE_CLANG_ADVICE "On Debian 12, Debian 13 and Ubuntu 24.04, `make build` installs it and compiles. \
On other systems, use `docker build -t millrace .`")
if(NOT CMAKE_CXX_COMPILER AND "$ENV{CXX}" STREQUAL "")
  find_program(clang NAMES clang++-19 clang++ NO_CACHE)
  if(NOT clang)
    message(FATAL_ERROR "Millrace needs Clang 19 or later, but neither clang++-19 nor clang++ is in PATH. ${MILLRACE_CLANG_ADVICE}")
  endif()
  set(CMAKE_CXX_COMPILER ${clang})
  if(NOT CMAKE_C_COMPILER AND "$ENV{CC}" STREQUAL "")
    find_program(CMAKE_C_COMPILER NAMES clang-19 clang)
  endif()
endif()
