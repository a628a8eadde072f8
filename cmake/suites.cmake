# millrace_suite(SUITE tests…) puts tests into one of the suites of docs/testing.md, by a label of ctest:
#   quick         make test
#   interop:PART  make interop, with a part from tests/interop/parts.txt
#   proof:PART    make proof, with a part from scripts/proof.py
# The last two also get the label long. make check runs all other tests, so every test is in a suite.
file(STRINGS ${CMAKE_SOURCE_DIR}/tests/interop/parts.txt MILLRACE_SUITES REGEX "^[a-z]")
list(TRANSFORM MILLRACE_SUITES REPLACE "([a-z]+) .*" "interop:\\1")
list(APPEND MILLRACE_SUITES quick proof:power proof:kills proof:soak proof:worlds proof:releases proof:emulated)

function(millrace_suite suite)
  if(NOT suite IN_LIST MILLRACE_SUITES)
    message(FATAL_ERROR "The suite ${suite} of ${ARGN} does not exist. The suites are ${MILLRACE_SUITES}.")
  endif()
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS ${suite})
  if(NOT suite STREQUAL "quick")
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS long)
  endif()
endfunction()
