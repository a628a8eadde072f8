# The servers in a simulated world; see README.md.
file(GLOB sources CONFIGURE_DEPENDS *.cc checks/*.cc clients/*.cc scenarios/*.cc)
# The machines and the bucket are libraries, because the unit tests of lib/object_store use them too.
file(GLOB machine_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sim_*.cc ${CMAKE_CURRENT_SOURCE_DIR}/world.cc)
list(REMOVE_ITEM sources ${machine_sources})
add_library(sim_machines STATIC)
millrace_sources(sim_machines ${machine_sources})
target_link_libraries(sim_machines PUBLIC millrace_flags fmt::fmt lib_runtime)
millrace_precompiled(sim_machines)
add_library(sim_bucket STATIC)
millrace_sources(sim_bucket ${CMAKE_CURRENT_SOURCE_DIR}/bucket/bucket.cc ${CMAKE_CURRENT_SOURCE_DIR}/bucket/bucket_server.cc)
target_link_libraries(sim_bucket PUBLIC sim_machines lib_object_store PRIVATE millrace_lightly_optimised)
millrace_precompiled(sim_bucket)

add_executable(sim_test)
target_link_libraries(sim_test PRIVATE sim_machines sim_bucket)
millrace_sources(sim_test ${sources})
foreach(directory accidents link tier backup registry estate)
  file(GLOB sources CONFIGURE_DEPENDS ${directory}/*.cc)
  millrace_sources(sim_test ${sources})
endforeach()
target_link_libraries(sim_test PRIVATE registry_server registry_avro)
target_link_libraries(sim_test PRIVATE millrace_flags fmt::fmt CLI11::CLI11 coordinator_admin coordinator_settings broker_admin broker_tier_format lib_zk lib_kafka)
target_link_options(sim_test PRIVATE LINKER:--wrap=PKCS5_PBKDF2_HMAC) # see backup/key_cache.cc
target_compile_options(sim_test PRIVATE -fPIC)
set_target_properties(sim_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
millrace_precompiled(sim_test)

# The seeds of a main world up to `quick` are in make test, those up to `checked` in make check, and those up to `total` in make proof.
function(millrace_main_world name quick checked total)
  set(tests sim/${name} sim/${name}_check sim/${name}_more)
  set(ends ${quick} ${checked} ${total})
  set(first 1)
  foreach(test last IN ZIP_LISTS tests ends)
    math(EXPR seeds "${last} - ${first} + 1")
    add_test(NAME ${test} COMMAND sim_test ${ARGN} --first ${first} --seeds ${seeds})
    math(EXPR first "${last} + 1")
  endforeach()
  set_tests_properties(${tests} PROPERTIES TIMEOUT 300)
  set_tests_properties(sim/${name} PROPERTIES LABELS world)
endfunction()
millrace_main_world(seeds 12 50 120 --expect-replays)
millrace_main_world(ensembles 6 25 70 --ensemble)
millrace_main_world(replicas 5 15 40 --brokers 3 --replicas 3 --expect-replays)
millrace_main_world(transactions 4 15 40 --transactions)
add_test(NAME sim/regressions COMMAND sim_test --regressions)
add_test(NAME sim/determinism COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4)
add_test(NAME sim/negative_control COMMAND sim_test --lying-disks --seeds 20)
add_test(NAME sim/ensembles_determinism
         COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 4 --ensemble)
add_test(NAME sim/ensembles_joiner_ahead COMMAND sim_test --ensemble --seed 566384367410)
add_test(NAME sim/ensembles_negative_control COMMAND sim_test --ensemble --lying-disks --seeds 20)
add_test(NAME sim/transactions_determinism
         COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 1 2 --transactions)
add_test(NAME sim/mutants_fit COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --check)
# A few seeds of a world. make proof runs new seeds in every test that has the label world.
function(millrace_short_world name seeds)
  add_test(NAME sim/${name} COMMAND sim_test ${ARGN} --repeated 0 --first 1 --seeds ${seeds})
  set_tests_properties(sim/${name} PROPERTIES LABELS world TIMEOUT 300)
endfunction()
millrace_short_world(retention 4 --storage retention)
millrace_short_world(two_disks 4 --storage two-disks)
millrace_short_world(missing_files 4 --storage missing-files)
millrace_short_world(missing_files_transactions 4 --storage missing-files --transactions)
millrace_short_world(zeroed_pages 6 --storage zeroed-pages)
millrace_short_world(damaged_batches 3 --storage damaged-batches --transactions)
millrace_short_world(slow_reads 3 --storage slow-reads)
add_test(NAME sim/slow_reads_long COMMAND sim_test --storage slow-reads --repeated 0 --first 1 --seeds 250)
set_tests_properties(sim/slow_reads_long PROPERTIES TIMEOUT 300)
millrace_short_world(page_cache 4 --storage page-cache)
millrace_short_world(restore 3 --storage restore)
millrace_short_world(rollback 3 --storage rollback)
millrace_short_world(rollback_transactions 2 --storage rollback --transactions)
millrace_short_world(rollback_consumer_groups 1 --storage rollback --consumer-groups)
millrace_short_world(rollback_queues 1 --storage rollback --queues --transactions-v2)
# The protocols of Kafka 4. With the old protocol, the same late requests must tear a transaction.
millrace_short_world(transactions_v2 5 --transactions-v2)
millrace_short_world(consumer_groups 5 --consumer-groups)
millrace_short_world(queues 4 --queues)
millrace_short_world(features 2 --features --transactions --brokers 3)
millrace_short_world(queues_transactions 1 --queues --transactions-v2)
# Two clusters and a link between them.
foreach(scenario promotion failover unclean-election recreated-topic lost-records lost-tombstone)
  string(REPLACE "-" "_" name link_${scenario})
  millrace_short_world(${name} 1 --link ${scenario})
  add_test(NAME sim/${name}_long COMMAND sim_test --link ${scenario} --first 1001 --seeds 50)
  set_tests_properties(sim/${name}_long PROPERTIES TIMEOUT 3600)
endforeach()
# In this seed a replica with a longer copy is elected after the failover has listed the open transactions.
add_test(NAME sim/link_longer_copy_check COMMAND sim_test --link failover --seed 796726934498)
# In this seed a replica with a longer copy returns after the failover, while the only member of the ISR restarts.
add_test(NAME sim/link_tail_after_cut_over COMMAND sim_test --link failover --seed 892317537131)
# In this seed a compacted replica crashes, misses the failover, and copies the whole log again.
add_test(NAME sim/link_missed_cut_over COMMAND sim_test --link failover --seed 892317537144)
# In this seed a group coordinator fails before it has removed the offsets of a topic that is copied anew.
add_test(NAME sim/link_offsets_of_deleted_topic COMMAND sim_test --link recreated-topic --seed 892317537120)
# Tiered storage.
foreach(scenario leaders new-replica two-disks unclean-election retention deleted-topic switch-off lost-head pages large-segment)
  string(REPLACE "-" "_" name tier_${scenario})
  millrace_short_world(${name} 1 --tier ${scenario})
  add_test(NAME sim/${name}_long COMMAND sim_test --tier ${scenario} --first 1001 --seeds 50)
  set_tests_properties(sim/${name}_long PROPERTIES TIMEOUT 3600)
endforeach()
# In this seed a leader always has more to upload, and its disk must keep up with the uploads.
add_test(NAME sim/tier_busy_leader_long COMMAND sim_test --tier pages --seed 796726934500)
set_tests_properties(sim/tier_busy_leader_long PROPERTIES TIMEOUT 3600)
# Backups and restores. Only some of these worlds fit into make test; make proof has them all.
foreach(scenario cuts window one-topic repeated-order generations compaction purge unclean-election clone)
  string(REPLACE "-" "_" name backup_${scenario})
  add_test(NAME sim/${name}_long COMMAND sim_test --backup ${scenario} --first 1001 --seeds 50)
  if(scenario MATCHES "cuts|window|one-topic|repeated-order")
    millrace_short_world(${name} 1 --backup ${scenario})
    set_tests_properties(sim/${name}_long PROPERTIES TIMEOUT 3600)
  else()
    set_tests_properties(sim/${name}_long PROPERTIES LABELS world TIMEOUT 3600)
  endif()
endforeach()
# Accidents of a whole cluster and its bucket. The part buckets of make proof runs 500 new seeds.
millrace_short_world(bucket_accidents 4 --backup accidents)
add_test(NAME sim/bucket_accidents_determinism
         COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 5 2 --backup accidents)
# In this seed the only cut after a conflict is taken before the leader epochs are raised.
add_test(NAME sim/backup_cut_before_raise COMMAND sim_test --backup clone --seed 796726934510)
# In this seed a new leader has copied a compacted log, and so has a later start for the epoch of the last upload.
add_test(NAME sim/backup_compacted_epoch_start COMMAND sim_test --backup compaction --seed 892317537131)
# In this seed a mirror is cut where its local part begins, and differs from its source before that.
add_test(NAME sim/estate_cut_at_local_start COMMAND sim_test --estate commands --accidents all --seed 663141343725)
# In this seed a restored source refills the offsets that it has lost, and deletes them before the link has compared them.
add_test(NAME sim/estate_restored_and_deleted COMMAND sim_test --estate commands --accidents all --seed 749896698383)
# In this seed a topic is copied anew from a source whose log starts inside a batch.
add_test(NAME sim/estate_start_inside_batch COMMAND sim_test --estate commands --accidents all --seed 763820875677)
# In this seed the high watermark of its follower falls with that start.
add_test(NAME sim/estate_follower_inside_batch COMMAND sim_test --estate commands --accidents all --seed 132079669259)
# In this seed a mirror is cut at its start, between the deleted records of a transaction and their marker.
add_test(NAME sim/estate_cut_before_marker COMMAND sim_test --estate commands --accidents all --seed 875134413035)
# In this seed the clocks go back a year between a check and a status.
add_test(NAME sim/bucket_year_back COMMAND sim_test --backup accidents --seed 126538919936)
# In this seed the window begins among partial cuts.
add_test(NAME sim/bucket_window_in_gap COMMAND sim_test --backup accidents --seed 665000341)
# In this seed lost records are deleted between the instant of a cut and its upload.
add_test(NAME sim/bucket_loss_within_cut COMMAND sim_test --backup accidents --seed 761970591)
add_test(NAME sim/bucket_check_of_partial_cut COMMAND sim_test --backup accidents --seed 915230313)
# All features, all accidents, and commands in any order. The part estate of make proof runs 500 new seeds.
set(estate --estate commands --accidents all)
millrace_short_world(estate 4 ${estate})
add_test(NAME sim/estate_negative_control COMMAND sim_test --estate unannounced-cuts --expect-loss "no command has said so" --seeds 20)
# In this seed a link without mirrors is promoted while another cluster has the source's address.
add_test(NAME sim/estate_replaced_source_long COMMAND sim_test ${estate} --seed 663000006)
# In this seed such a link is refused its promotion, because a topic here has the name of one at the source.
add_test(NAME sim/estate_refused_promotion_long COMMAND sim_test ${estate} --seed 907030493)
add_test(NAME sim/estate_determinism COMMAND ${TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/determinism.py $<TARGET_FILE:sim_test> 5 2 ${estate})
add_test(NAME sim/estate_marks_long COMMAND sim_test ${estate} --expect-marks --first 1001 --seeds 500)
set_tests_properties(sim/estate_marks_long PROPERTIES TIMEOUT 3600)
# The schema registry. The long test has 1,000 failovers of its writer.
millrace_short_world(registry 1 --registry 5)
add_test(NAME sim/registry_long COMMAND sim_test --registry 20 --first 1001 --seeds 50)
set_tests_properties(sim/registry_long PROPERTIES TIMEOUT 3600)
# People's accidents. Each of these ten worlds gets 50 new seeds in make proof.
set(replicated --brokers 3 --replicas 3)
millrace_short_world(accidents 1 ${replicated} --accidents all)
millrace_short_world(accidents_removals 2 ${replicated} --accidents removed-segment,removed-directory)
millrace_short_world(accidents_full_disk 1 ${replicated} --accidents full-disk)
millrace_short_world(accidents_old_volume_check 2 ${replicated} --accidents old-volume)
millrace_short_world(accidents_bad_files_check 2 ${replicated} --accidents unreadable-segment,unreadable-file,removed-file)
millrace_short_world(accidents_hanging_disk_check 1 ${replicated} --accidents hanging-disk)
millrace_short_world(accidents_one_broker_check 2 --brokers 1 --accidents full-disk,hanging-disk)
millrace_short_world(accidents_transactions_check 2 ${replicated} --transactions --accidents all)
millrace_short_world(accidents_retention_check 1 --storage retention --replicas 3 --accidents all)
millrace_short_world(accidents_tier_check 2 --tier leaders --accidents all)
# In this seed the former leader returns after retention has deleted the records that were set aside.
add_test(NAME sim/tier_expired_lineage COMMAND sim_test --tier unclean-election --seed 13)
# In this seed a leader uploads what its predecessor had deleted, and the predecessor returns.
add_test(NAME sim/tier_lower_start COMMAND sim_test --tier unclean-election --seed 1044)
# In this seed the leader's local retention overtakes a replica that has just begun from the bucket.
add_test(NAME sim/tier_overtaken_replica COMMAND sim_test --tier new-replica --seed 515802143442)
# In this seed a deposed leader raises its log start, and then begins from the bucket.
add_test(NAME sim/tier_leaders_start COMMAND sim_test --tier pages --seed 515802143449)
# In this seed an unclean leader's log starts inside a batch of its predecessor.
add_test(NAME sim/tier_start_in_lost_batch COMMAND sim_test --tier pages --seed 991120546026)
# In this seed a follower begins within a batch, and its leader has lost the log start in a crash.
add_test(NAME sim/start_within_batch COMMAND sim_test --backup window --seed 1006)
# In this seed a follower registers late and starts its logs anew, which is not a retention check.
add_test(NAME sim/retention_after_new_start COMMAND sim_test --storage retention --repeated 0 --seed 691)
# A rare situation of situations.h, which has to occur in at least one of the seeds.
function(millrace_situation name situation first seeds)
  add_test(NAME sim/${name} COMMAND sim_test ${ARGN} --situation ${situation} --repeated 0 --first ${first} --seeds ${seeds})
endfunction()
millrace_situation(large_frame large-frame 1 2 --brokers 3 --replicas 3)
millrace_situation(retention_before_rename start-before-rename 1 1 --storage retention)
millrace_situation(retention_and_truncation expired-truncation 5 1 --storage retention --replicas 3)
millrace_situation(missing_files_crash crash-while-down 1 1 --storage missing-files)
millrace_situation(request_after_expiry request-after-expiry 11 10 --brokers 0)
millrace_situation(rollback_running lower-broker-epoch 1 3 --storage rollback --consumer-groups)
add_test(NAME sim/late_requests_negative_control COMMAND sim_test --transactions --late-requests --expect-torn --seeds 10)
foreach(world transactions-v2 consumer-groups queues)
  string(REPLACE "-" "_" name ${world})
  add_test(NAME sim/${name}_long COMMAND sim_test --${world} --first 1001 --seeds 300)
  set_tests_properties(sim/${name}_long PROPERTIES TIMEOUT 3600)
endforeach()
# In this seed a repair carries out a truncation, which needs an event too.
add_test(NAME sim/truncation_by_repair
         COMMAND sim_test --brokers 3 --replicas 3 --accidents removed-segment,removed-directory --seed 566384367423)
# In this seed a replica outside the ISR has a longer log than the last member, but cannot read its tail.
add_test(NAME sim/damaged_tail_outside_isr
         COMMAND sim_test --brokers 3 --replicas 3 --accidents unreadable-segment,unreadable-file,removed-file --seed 566384367423)
add_test(NAME sim/removals_negative_control COMMAND sim_test --storage unordered-deletion --expect-loss "without an order" --seeds 5)
# More than a thousand losses of power.
add_test(NAME sim/ensembles_long COMMAND sim_test --ensemble --first 1001 --seeds 300)
add_test(NAME sim/transactions_long COMMAND sim_test --transactions --first 1001 --seeds 300)
set_tests_properties(sim/ensembles_long sim/transactions_long PROPERTIES TIMEOUT 3600)
set_tests_properties(sim/regressions sim/determinism sim/negative_control sim/ensembles_joiner_ahead
                     sim/ensembles_determinism sim/ensembles_negative_control sim/transactions_determinism
                     PROPERTIES TIMEOUT 300)

# Weeks of a cluster that balances itself. They need no servers, so they are a program of their own.
add_executable(balance_weeks)
file(GLOB sources CONFIGURE_DEPENDS balance/*.cc)
millrace_sources(balance_weeks ${sources})
target_link_libraries(balance_weeks PRIVATE millrace_flags fmt::fmt CLI11::CLI11 lib_rebalance)
target_compile_options(balance_weeks PRIVATE -fPIC)
set_target_properties(balance_weeks PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
millrace_precompiled(balance_weeks)
add_dependencies(sim_test balance_weeks)
add_test(NAME sim/balance COMMAND balance_weeks --seeds 8)
add_test(NAME sim/balance_long COMMAND balance_weeks --seeds 200 --expect-all)
set_tests_properties(sim/balance sim/balance_long PROPERTIES TIMEOUT 900)

# The end of its name puts a test into make proof, make check or make test.
get_directory_property(tests TESTS)
foreach(test ${tests})
  if(test MATCHES "_(more|long)$")
    millrace_suite(proof:worlds ${test})
  elseif(NOT test MATCHES "_(check|determinism)$")
    millrace_suite(quick ${test})
  endif()
endforeach()
