# combined/millrace_combined holds the command line, the broker and the operator in one file, for the image (scripts/image_root.sh).
# It is linked from the same objects as the three programs. The coordinator stays apart, because it loads far fewer libraries.
millrace_binary(millrace_combined)
set_target_properties(millrace_combined PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/combined)
get_target_property(broker_options millrace-broker LINK_OPTIONS)
set_target_properties(millrace_combined PROPERTIES LINK_OPTIONS "${broker_options}")

foreach(program millrace-broker millrace-operator millrace)
  string(REPLACE "-" "_" entry ${program}_main)
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${entry}.o)
  add_custom_command(OUTPUT ${object}
    COMMAND ${MILLRACE_OBJCOPY} --redefine-sym main=${entry} "$<FILTER:$<TARGET_OBJECTS:${program}>,INCLUDE,/main[.]cc[.]o$>" ${object}
    DEPENDS ${program} VERBATIM)
  target_sources(millrace_combined PRIVATE ${object})
  get_target_property(libraries ${program} LINK_LIBRARIES)
  target_link_libraries(millrace_combined PRIVATE ${libraries})
endforeach()
