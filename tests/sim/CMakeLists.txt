# The servers in a simulated world; see README.md.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_executable(sim_test ${sources})
target_link_libraries(sim_test PRIVATE millrace_flags fmt::fmt CLI11::CLI11 coordinator coordinator_server broker_server lib_zk lib_kafka)
target_compile_options(sim_test PRIVATE -fPIC)
set_target_properties(sim_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
millrace_precompiled(sim_test)

add_test(NAME sim/seeds COMMAND sim_test --first 1 --seeds 120)
add_test(NAME sim/ensembles COMMAND sim_test --ensemble --first 1 --seeds 70)
add_test(NAME sim/replicas COMMAND sim_test --brokers 3 --replicas 3 --first 1 --seeds 40)
add_test(NAME sim/transactions COMMAND sim_test --transactions --first 1 --seeds 40)
add_test(NAME sim/regressions COMMAND sim_test --regressions)
add_test(NAME sim/determinism COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4)
add_test(NAME sim/negative_control COMMAND sim_test --lying-disks --seeds 20)
add_test(NAME sim/ensembles_determinism
         COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4 --ensemble)
add_test(NAME sim/ensembles_negative_control COMMAND sim_test --ensemble --lying-disks --seeds 20)
add_test(NAME sim/transactions_determinism
         COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 2 --transactions)
add_test(NAME sim/mutants_fit COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --check)
# More than a thousand losses of power.
add_test(NAME sim/ensembles_long COMMAND sim_test --ensemble --first 1001 --seeds 300)
add_test(NAME sim/transactions_long COMMAND sim_test --transactions --first 1001 --seeds 300)
add_test(NAME sim/mutants COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py ${CMAKE_BINARY_DIR})
set_tests_properties(sim/ensembles_long sim/transactions_long sim/mutants PROPERTIES LABELS long TIMEOUT 3600)
set_tests_properties(sim/seeds sim/ensembles sim/replicas sim/regressions sim/determinism sim/negative_control
                     sim/ensembles_determinism sim/ensembles_negative_control sim/transactions sim/transactions_determinism
                     PROPERTIES TIMEOUT 300)
