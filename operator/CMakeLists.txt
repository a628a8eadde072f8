# It waits for an API server, and the image counts every byte: functions are inlined as for -Oz.
add_compile_options("SHELL:-mllvm -inline-threshold=5" -fno-unroll-loops -fno-vectorize -fno-slp-vectorize)

# Most files here read or write JSON.
set(MILLRACE_PRECOMPILED precompiled_json)

# Lowest layer first.
foreach(folder kube local api resources reconcile strimzi balance server)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
  millrace_binary(millrace-operator LINK operator_server operator_strimzi
    PRIVATE_LINK CLI11::CLI11 nlohmann_json::nlohmann_json)
endif()
