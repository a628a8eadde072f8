# Unity builds. Most of the time for one source file goes into headers and templates that its neighbors need too, so the files of a
# target are compiled together. As a result, names in anonymous namespaces have to be unique within a module, and each file of unit
# tests has a namespace of its own. The preset dev compiles file by file, which finds missing includes.
#
# CMake's own unity files contain absolute paths, so the compiler cache could not share their objects between clones.
option(MILLRACE_UNITY "Compile the files of a module together" ON)
set(MILLRACE_UNITY_FILES 64)  # the most files in one compiler run
if(NOT MILLRACE_UNITY)
  target_compile_definitions(millrace_flags INTERFACE MILLRACE_FILE_BY_FILE)
endif()

# millrace_sources(TARGET files…) adds the files to the target, in as few compiler runs as the limit allows.
function(millrace_sources target)
  set(files ${ARGN})
  list(LENGTH files count)
  if(NOT MILLRACE_UNITY OR count LESS 2)
    target_sources(${target} PRIVATE ${files})
    return()
  endif()
  math(EXPR runs "(${count} + ${MILLRACE_UNITY_FILES} - 1) / ${MILLRACE_UNITY_FILES}")
  math(EXPR size "(${count} + ${runs} - 1) / ${runs}")
  math(EXPR last "${count} - 1")
  get_target_property(number ${target} MILLRACE_UNITY_RUNS)
  if(NOT number)
    set(number 0)
  endif()
  foreach(first RANGE 0 ${last} ${size})
    list(SUBLIST files ${first} ${size} batch)
    math(EXPR number "${number} + 1")
    set(unity ${CMAKE_BINARY_DIR}/unity/${target}_${number}.cc)
    set(text "")
    foreach(file ${batch})
      string(REPLACE "${CMAKE_BINARY_DIR}/generated/" "" file ${file})
      string(REPLACE "${CMAKE_SOURCE_DIR}/" "" file ${file})
      string(APPEND text "#include \"${file}\"\n")
    endforeach()
    file(CONFIGURE OUTPUT ${unity} CONTENT "${text}")
    target_sources(${target} PRIVATE ${unity})
  endforeach()
  set_target_properties(${target} PROPERTIES MILLRACE_UNITY_RUNS ${number})
  # The files stay in the target, so that those which are generated exist before the unity files are compiled.
  target_sources(${target} PRIVATE ${files})
  set_source_files_properties(${files} PROPERTIES HEADER_FILE_ONLY ON)
endfunction()
