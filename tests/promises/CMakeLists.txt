foreach(script offered stored_formats)
  add_test(NAME promises/${script} COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py $<TARGET_FILE_DIR:millrace>)
  set_tests_properties(promises/${script} PROPERTIES TIMEOUT 120)
endforeach()
# They build earlier releases, in the same directory.
foreach(script journal_marks feature_marks)
  add_test(NAME promises/${script} COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py $<TARGET_FILE_DIR:millrace>)
  set_tests_properties(promises/${script} PROPERTIES LABELS long SKIP_RETURN_CODE 77 TIMEOUT 1800 RESOURCE_LOCK earlier_releases)
endforeach()
