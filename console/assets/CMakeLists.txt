millrace_module()

# Each entry is URL_PATH=FILE.
file(GLOB_RECURSE own CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.html *.css *.js *.svg)
list(TRANSFORM own REPLACE ".+" "/\\0=${CMAKE_CURRENT_SOURCE_DIR}/\\0" OUTPUT_VARIABLE entries)

find_file(MILLRACE_DYGRAPHS dygraph.min.js PATHS /usr/share/javascript/dygraphs NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
find_path(MILLRACE_PREACT preact.js PATHS /usr/share/nodejs/preact/src NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
if(NOT MILLRACE_DYGRAPHS OR NOT MILLRACE_PREACT)
  message(FATAL_ERROR "The console needs the packages libjs-dygraphs and node-preact. Run scripts/install_packages.sh build.")
endif()
list(APPEND entries /dygraph.js=${MILLRACE_DYGRAPHS} /preact/preact.js=${MILLRACE_PREACT}/preact.js)
# Preact's modules import each other without the suffix, so they are served without it.
file(GLOB_RECURSE modules RELATIVE ${MILLRACE_PREACT} ${MILLRACE_PREACT}/*.js)
list(REMOVE_ITEM modules preact.js)
list(TRANSFORM modules REPLACE "(.+)\\.js" "/preact/\\1=${MILLRACE_PREACT}/\\0")
list(APPEND entries ${modules})

list(TRANSFORM entries REPLACE "^[^=]+=" "" OUTPUT_VARIABLE files)
set(embedded ${CMAKE_BINARY_DIR}/generated/console/assets/embedded.inc)
add_custom_command(OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} "-DENTRIES=${entries}" -DOUTPUT=${embedded} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${files} embed.cmake VERBATIM)
target_sources(console_assets PRIVATE ${embedded})
