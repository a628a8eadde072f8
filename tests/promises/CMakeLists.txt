foreach(script offered stored_formats)
  add_test(NAME promises/${script} COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py $<TARGET_FILE_DIR:millrace>)
  set_tests_properties(promises/${script} PROPERTIES TIMEOUT 120)
endforeach()
# It builds two earlier releases.
add_test(NAME promises/journal_marks COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/journal_marks.py $<TARGET_FILE_DIR:millrace>)
set_tests_properties(promises/journal_marks PROPERTIES LABELS long SKIP_RETURN_CODE 77 TIMEOUT 1800)
