# Stand-ins that unit tests of several modules share: add tests_support to LINK of millrace_unit_test.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER sources EXCLUDE REGEX "_(check|judge|load|main|sample|sweep|verdicts)\\.cc$")
add_library(tests_support STATIC)
millrace_sources(tests_support ${sources})
target_link_libraries(tests_support PUBLIC millrace_flags fmt::fmt lib_base lib_runtime)
millrace_precompiled(tests_support)

# Programs that interop tests run against a server, ours or Java's.
foreach(program zk_load zk_sample)
  add_executable(${program} ${program}.cc)
  target_link_libraries(${program} PRIVATE millrace_flags fmt::fmt lib_zk lib_runtime)
  # As the shared precompiled headers are built.
  target_compile_options(${program} PRIVATE -fPIC)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  millrace_precompiled(${program})
endforeach()
