# These commands mostly wait for servers and for people.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)

# Lowest layer first.
add_subdirectory(frame)
add_subdirectory(zk/connection)
add_subdirectory(kafka/connection)
add_subdirectory(zk/shell)
add_subdirectory(zk/files)
add_subdirectory(kafka/records)
add_subdirectory(kafka/admin)
add_subdirectory(kafka/link)
add_subdirectory(bucket)
add_subdirectory(kafka/backup)
add_subdirectory(verify)
add_subdirectory(console)
add_subdirectory(registry)
add_subdirectory(kube)
add_subdirectory(status)
add_subdirectory(kafka/verbs)
add_subdirectory(launch)
add_subdirectory(container)

millrace_module(
  LINK lib_base lib_runtime cli_frame cli_zk_connection cli_zk_shell cli_zk_files cli_kafka_records cli_kafka_verbs cli_status
    cli_kafka_admin cli_kafka_link cli_kafka_backup cli_verify cli_bucket cli_console cli_registry cli_kube cli_launch cli_container)
millrace_binary(millrace LINK cli)

# The names of the Java tools, beside the binary.
set(millrace_names kafka-topics.sh kafka-console-producer.sh kafka-console-consumer.sh
  kafka-consumer-groups.sh kafka-get-offsets.sh kafka-configs.sh kafka-log-dirs.sh kafka-acls.sh
  kafka-delete-records.sh kafka-leader-election.sh kafka-reassign-partitions.sh kafka-broker-api-versions.sh kafka-dump-log.sh
  kafka-cluster.sh kafka-producer-perf-test.sh kafka-consumer-perf-test.sh kafka-e2e-latency.sh
  kafka-verifiable-producer.sh kafka-verifiable-consumer.sh kafka-transactions.sh kafka-metadata-quorum.sh
  kafka-delegation-tokens.sh kafka-features.sh kafka-storage.sh kafka-run-class.sh
  kafka-groups.sh kafka-share-groups.sh kafka-console-share-consumer.sh
  kafka-replica-verification.sh kafka-streams-application-reset.sh
  kafka-server-start.sh kafka-server-stop.sh zookeeper-server-start.sh zookeeper-server-stop.sh
  zookeeper-security-migration.sh schema-registry-start
  zookeeper-shell.sh zkServer.sh zkServer-initialize.sh zkCli.sh zkCleanup.sh zkTxnLogToolkit.sh
  zkSnapShotToolkit.sh zkSnapshotComparer.sh zkSnapshotRecursiveSummaryToolkit.sh)
foreach(format avro protobuf json-schema)  # Confluent's tools have no suffix
  list(APPEND millrace_names kafka-${format}-console-producer kafka-${format}-console-consumer)
endforeach()
list(APPEND millrace_names kubectl-millrace)  # kubectl finds its plugins by such names
# Tools that are not offered. Their names say what to use instead (missing_tools.cc).
list(APPEND millrace_names connect-standalone.sh connect-distributed.sh connect-plugin-path.sh connect-mirror-maker.sh
  kafka-mirror-maker.sh kafka-jmx.sh kafka-metadata-shell.sh kafka-client-metrics.sh trogdor.sh
  kafka-streams-groups.sh kafka-share-consumer-perf-test.sh kafka-verifiable-share-consumer.sh
  kafka-preferred-replica-election.sh kafka-consumer-offset-checker.sh)
# Other scripts source this one, so it cannot be a link to the binary.
configure_file(${CMAKE_SOURCE_DIR}/packaging/tree/bin/zkEnv.sh ${CMAKE_BINARY_DIR}/bin/zkEnv.sh COPYONLY)
set(make_links)
foreach(name ${millrace_names})
  list(APPEND make_links COMMAND ${CMAKE_COMMAND} -E create_symlink millrace ${CMAKE_BINARY_DIR}/bin/${name})
endforeach()
add_custom_command(TARGET millrace POST_BUILD ${make_links})
