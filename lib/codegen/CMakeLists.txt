millrace_module(LINK lib_base PRIVATE_LINK millrace_lightly_optimised)

# The tool runs on the building machine only; it is not installed and lies outside bin.
add_executable(millrace_codegen main.cc)
target_link_libraries(millrace_codegen PRIVATE millrace_flags fmt::fmt lib_codegen millrace_lightly_optimised)
millrace_precompiled(millrace_codegen)
target_compile_options(millrace_codegen PRIVATE -fPIC)
set_target_properties(millrace_codegen PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)

# millrace_schemas(files… [API_TABLE stem]) adds the codecs of the schemas to the library that millrace_module has made for this folder.
# Headers are written to ${CMAKE_BINARY_DIR}/generated, under the path of the schema. The test-only library <module>_samples has a probe
# for every message (tests/support/codec_probe.h, "<folder>/samples.h").
function(millrace_schemas)
  cmake_parse_arguments(ARG "" "API_TABLE" "" ${ARGN})
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REPLACE "/" "_" target ${path})
  set(out ${CMAKE_BINARY_DIR}/generated)
  set(options --root ${CMAKE_SOURCE_DIR} --out ${out} --samples ${path}/samples)
  set(headers)
  set(sources)
  set(samples ${out}/${path}/samples.cc)
  if(ARG_API_TABLE)
    list(APPEND options --api-table ${ARG_API_TABLE})
    list(APPEND sources ${out}/${ARG_API_TABLE}.cc)
  endif()
  foreach(schema ${ARG_UNPARSED_ARGUMENTS})
    cmake_path(GET schema STEM stem)
    list(APPEND headers ${out}/${path}/${stem}.h)
    list(APPEND sources ${out}/${path}/${stem}.cc)
    list(APPEND samples ${out}/${path}/${stem}_samples.cc)
  endforeach()
  add_custom_command(
    OUTPUT ${headers} ${sources} ${out}/${path}/samples.h ${samples}
    COMMAND millrace_codegen ${options} ${ARG_UNPARSED_ARGUMENTS}
    DEPENDS millrace_codegen ${ARG_UNPARSED_ARGUMENTS}
    COMMENT "Generating codecs of ${path}"
    VERBATIM)
  add_custom_target(${target}_schemas DEPENDS ${headers})
  add_dependencies(${target} ${target}_schemas)
  target_sources(${target} PRIVATE ${headers})
  millrace_sources(${target} ${sources})
  add_library(${target}_samples STATIC EXCLUDE_FROM_ALL ${out}/${path}/samples.h)
  millrace_sources(${target}_samples ${samples})
  target_link_libraries(${target}_samples PUBLIC millrace_flags fmt::fmt ${target} PRIVATE millrace_lightly_optimised)
  millrace_precompiled(${target}_samples)
  # One command makes the files of both libraries; it must not run twice at the same time.
  add_dependencies(${target}_samples ${target})
endfunction()
