include(suites)
set(MILLRACE_UNITY_FILES 32)  # files of tests are larger
find_package(Catch2 REQUIRED)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  configure_file(${CMAKE_SOURCE_DIR}/cmake/catch2_v3.h.in ${CMAKE_BINARY_DIR}/generated/catch2/catch.hpp COPYONLY)
endif()
millrace_precompiled_owner(precompiled_test cmake/precompiled_test.h LINK Catch2::Catch2 millrace_unoptimised
                           AFTER lib_kafka_schemas lib_zk_schemas)

set(TEST_PYTHON ${CMAKE_SOURCE_DIR}/scripts/python.sh)

add_test(NAME tidy/rules COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/tidy_test.py)
add_test(NAME tidy/tree COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/tidy.py)
add_test(NAME tidy/python_imports COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/python_imports.py)
add_test(NAME tidy/ctest_twice COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/ctest_twice_test.py)
add_test(NAME tidy/install_packages COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/install_packages_test.py)
add_test(NAME tidy/systems COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/systems_test.py)
add_test(NAME tidy/resume COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/resume_test.py)
add_test(NAME tidy/lint COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/lint_test.py)
foreach(checker clang_format ruff shellcheck mypy biome tsc)
  add_test(NAME lint/${checker} COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/scripts/lint.py ${checker} --build ${CMAKE_BINARY_DIR} --jobs 2)
  set_tests_properties(lint/${checker} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME lint/actionlint COMMAND ${CMAKE_SOURCE_DIR}/tests/support/actionlint.sh)
set_tests_properties(lint/actionlint PROPERTIES SKIP_RETURN_CODE 77)

add_test(NAME tidy/e2e_walk COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/e2e/walk_test.py)
add_test(NAME docs/links COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/links.py)
add_test(NAME docs/manual COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/manual.py)
add_test(NAME docs/figures COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/scripts/performance_tables.py --check)
add_test(NAME docs/commands COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tests/tidy/commands.py $<TARGET_FILE_DIR:millrace>)
add_test(NAME docs/reference COMMAND ${TEST_PYTHON} ${CMAKE_SOURCE_DIR}/scripts/reference.py --check $<TARGET_FILE_DIR:millrace>)
set_tests_properties(docs/reference PROPERTIES TIMEOUT 120)

add_subdirectory(support)
add_subdirectory(golden/codegen)

millrace_unit_test(lib_base FOLDERS lib/base)
millrace_unit_test(lib_wire FOLDERS lib/wire)
millrace_unit_test(lib_codegen FOLDERS lib/codegen LINK tests_golden_codegen_samples)
millrace_unit_test(lib_runtime FOLDERS lib/runtime lib/jobs lib/http lib/metrics LINK tests_support PkgConfig::httplib OpenSSL::SSL CHECK_CASES)
millrace_unit_test(lib_tls FOLDERS lib/tls LINK tests_support OpenSSL::SSL CHECK_CASES)
millrace_unit_test(lib_sasl FOLDERS lib/sasl LINK tests_support OpenSSL::Crypto)
millrace_unit_test(lib_object_store FOLDERS lib/object_store LINK sim_bucket tests_support)
millrace_unit_test(lib_zk FOLDERS lib/zk LINK lib_zk_samples tests_support)
millrace_unit_test(lib_kafka FOLDERS lib/kafka lib/java LINK lib_kafka_samples tests_support lib_kafka_client lib_kafka_admin)
millrace_unit_test(lib_rebalance FOLDERS lib/rebalance)

millrace_unit_test(coordinator_tree FOLDERS coordinator/tree)
millrace_unit_test(coordinator_storage FOLDERS coordinator/storage LINK tests_support ZLIB::ZLIB)
millrace_unit_test(coordinator_zab FOLDERS coordinator/zab LINK tests_support)
millrace_unit_test(coordinator_server FOLDERS coordinator/database coordinator/clients coordinator/quorum coordinator/server coordinator/admin coordinator/settings
  coordinator/backup LINK tests_support)

millrace_unit_test(broker_events FOLDERS broker/events LINK tests_support)
millrace_unit_test(broker_journal FOLDERS broker/journal)
millrace_unit_test(broker_log FOLDERS broker/log LINK tests_support)
millrace_unit_test(broker_replica FOLDERS broker/load broker/replica LINK tests_support)
millrace_unit_test(broker_link FOLDERS broker/link LINK tests_support)
millrace_unit_test(broker_tier FOLDERS broker/tier broker/backup LINK tests_support)
millrace_unit_test(broker_group FOLDERS broker/group)
millrace_unit_test(broker_txn FOLDERS broker/txn)
millrace_unit_test(broker_queue FOLDERS broker/queue)
millrace_unit_test(broker_quota FOLDERS broker/quota)
millrace_unit_test(broker_acl FOLDERS broker/acl)
millrace_unit_test(broker_settings FOLDERS broker/settings)
millrace_unit_test(broker_controller FOLDERS broker/metadata broker/controller)
millrace_unit_test(broker_api FOLDERS broker/api broker/drivers LINK broker_admin tests_support)
millrace_unit_test(broker_server FOLDERS broker/network broker/cluster broker/server broker/admin
  LINK tests_support)

millrace_unit_test(operator_api FOLDERS operator/api LINK nlohmann_json::nlohmann_json)
millrace_unit_test(operator_resources FOLDERS operator/resources LINK nlohmann_json::nlohmann_json)
millrace_unit_test(operator_reconcile FOLDERS operator/reconcile)
millrace_unit_test(operator_kube FOLDERS operator/kube LINK tests_support nlohmann_json::nlohmann_json)
millrace_unit_test(operator_local FOLDERS operator/local LINK tests_support nlohmann_json::nlohmann_json)
millrace_unit_test(operator_strimzi FOLDERS operator/importer/strimzi operator/importer/bitnami LINK tests_support nlohmann_json::nlohmann_json)
millrace_unit_test(operator_server FOLDERS operator/state operator/pki operator/clients operator/server
  LINK nlohmann_json::nlohmann_json tests_support operator_local)

millrace_unit_test(registry FOLDERS registry/state registry/api registry/server registry/avro registry/protobuf registry/json_schema
  registry/records registry/client LINK tests_support)

millrace_unit_test(console FOLDERS console LINK nlohmann_json::nlohmann_json)
millrace_unit_test(cli FOLDERS cli LINK tests_support cli_container)

# These start threads; make proof runs them under ThreadSanitizer.
set_property(TEST unit/lib_runtime unit/lib_tls unit/broker_server APPEND PROPERTY LABELS threads)

add_executable(operator_api_server support/api_server_main.cc)
target_link_libraries(operator_api_server PRIVATE operator_local lib_runtime millrace_lightly_optimised)
if(MILLRACE_FLAVOUR STREQUAL "release")
  target_link_libraries(operator_api_server PRIVATE PkgConfig::jemalloc)  # as in millrace-operator --local
endif()
add_executable(runtime_echo bench/runtime_echo.cc)
target_link_libraries(runtime_echo PRIVATE lib_runtime PkgConfig::jemalloc)
set_target_properties(operator_api_server runtime_echo PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

add_subdirectory(fuzz)
add_subdirectory(sim)
add_subdirectory(interop)
add_subdirectory(promises)
add_subdirectory(bench)

# All that make test compiles.
add_custom_target(quick_tests)
add_dependencies(quick_tests binaries unit_tests sim_test)
