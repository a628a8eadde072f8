# The servers in a simulated world; see README.md.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_executable(sim_test)
millrace_sources(sim_test ${sources})
target_link_libraries(sim_test PRIVATE millrace_flags fmt::fmt CLI11::CLI11 coordinator_admin coordinator_settings broker_admin lib_zk lib_kafka)
target_compile_options(sim_test PRIVATE -fPIC)
set_target_properties(sim_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
millrace_precompiled(sim_test)

add_test(NAME sim/seeds COMMAND sim_test --first 1 --seeds 120 --expect-replays)
add_test(NAME sim/ensembles COMMAND sim_test --ensemble --first 1 --seeds 70)
add_test(NAME sim/replicas COMMAND sim_test --brokers 3 --replicas 3 --first 1 --seeds 40 --expect-replays)
add_test(NAME sim/transactions COMMAND sim_test --transactions --first 1 --seeds 40)
add_test(NAME sim/regressions COMMAND sim_test --regressions)
# In this seed a new replica gets a response that is larger than the window of its connection.
add_test(NAME sim/large_frame COMMAND sim_test --brokers 3 --replicas 3 --repeated 0 --seed 841185084669)
add_test(NAME sim/determinism COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4)
add_test(NAME sim/negative_control COMMAND sim_test --lying-disks --seeds 20)
add_test(NAME sim/ensembles_determinism
         COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4 --ensemble)
add_test(NAME sim/ensembles_negative_control COMMAND sim_test --ensemble --lying-disks --seeds 20)
add_test(NAME sim/transactions_determinism
         COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 2 --transactions)
add_test(NAME sim/mutants_fit COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --check)
# A few seeds of a world. make proof runs new seeds in every test that has the label world.
function(millrace_short_world name seeds)
  add_test(NAME sim/${name} COMMAND sim_test ${ARGN} --repeated 0 --first 1 --seeds ${seeds})
  set_tests_properties(sim/${name} PROPERTIES LABELS world TIMEOUT 300)
endfunction()
millrace_short_world(retention 4 --storage retention)
# In this seed a consumer is out of range before the disk has renamed the expired segment.
add_test(NAME sim/retention_before_rename COMMAND sim_test --storage retention --repeated 0 --seed 841185084748)
# In this seed followers truncate a segment that has expired and was never committed.
add_test(NAME sim/retention_and_truncation COMMAND sim_test --storage retention --repeated 0 --seed 705280578056)
# In this seed a follower registers late and starts its logs anew, which is not a retention check.
add_test(NAME sim/retention_after_new_start COMMAND sim_test --storage retention --repeated 0 --seed 691)
millrace_short_world(two_disks 4 --storage two-disks)
millrace_short_world(missing_files 4 --storage missing-files)
millrace_short_world(missing_files_transactions 4 --storage missing-files --transactions)
# In this seed a planned crash hits the deletion of files while the broker is down.
add_test(NAME sim/missing_files_crash COMMAND sim_test --storage missing-files --repeated 0 --seed 243248369738)
millrace_short_world(zeroed_pages 6 --storage zeroed-pages)
millrace_short_world(damaged_batches 3 --storage damaged-batches --transactions)
millrace_short_world(slow_reads 3 --storage slow-reads)
add_test(NAME sim/slow_reads_long COMMAND sim_test --storage slow-reads --repeated 0 --first 1 --seeds 250)
set_tests_properties(sim/slow_reads_long PROPERTIES LABELS long TIMEOUT 300)
millrace_short_world(page_cache 4 --storage page-cache)
millrace_short_world(restore 3 --storage restore)
millrace_short_world(rollback 3 --storage rollback)
millrace_short_world(rollback_transactions 2 --storage rollback --transactions)
millrace_short_world(rollback_consumer_groups 1 --storage rollback --consumer-groups)
millrace_short_world(rollback_queues 1 --storage rollback --queues --transactions-v2)
# The protocols of Kafka 4. With the old protocol, the same late requests must tear a transaction.
millrace_short_world(transactions_v2 5 --transactions-v2)
millrace_short_world(consumer_groups 5 --consumer-groups)
# In this seed a client makes a request between the expiry of its session and the start of the next one.
add_test(NAME sim/request_after_expiry COMMAND sim_test --consumer-groups --repeated 0 --seed 34)
millrace_short_world(queues 4 --queues)
millrace_short_world(features 2 --features --transactions --brokers 3)
millrace_short_world(queues_transactions 1 --queues --transactions-v2)
add_test(NAME sim/late_requests_negative_control COMMAND sim_test --transactions --late-requests --expect-torn --seeds 10)
foreach(world transactions-v2 consumer-groups queues)
  string(REPLACE "-" "_" name ${world})
  add_test(NAME sim/${name}_long COMMAND sim_test --${world} --first 1001 --seeds 300)
  set_tests_properties(sim/${name}_long PROPERTIES LABELS long TIMEOUT 3600)
endforeach()
add_test(NAME sim/removals_negative_control COMMAND sim_test --storage unordered-deletion --expect-loss "without an order" --seeds 5)
set_tests_properties(sim/seeds sim/ensembles sim/replicas sim/transactions PROPERTIES LABELS world)
# More than a thousand losses of power.
add_test(NAME sim/ensembles_long COMMAND sim_test --ensemble --first 1001 --seeds 300)
add_test(NAME sim/transactions_long COMMAND sim_test --transactions --first 1001 --seeds 300)
add_test(NAME sim/mutants COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py ${CMAKE_BINARY_DIR})
set_tests_properties(sim/ensembles_long sim/transactions_long sim/mutants PROPERTIES LABELS long TIMEOUT 3600)
set_tests_properties(sim/seeds sim/ensembles sim/replicas sim/regressions sim/determinism sim/negative_control
                     sim/ensembles_determinism sim/ensembles_negative_control sim/transactions sim/transactions_determinism
                     PROPERTIES TIMEOUT 300)
