set(MILLRACE_OPTIMISATION millrace_without_unwinding)

# Lowest layer first.
add_subdirectory(events)
add_subdirectory(journal)
add_subdirectory(log)
add_subdirectory(tier/format)
add_subdirectory(backup/format)
add_subdirectory(load)
add_subdirectory(replica)
add_subdirectory(link/partition)
add_subdirectory(group)
add_subdirectory(txn)
add_subdirectory(queue/state)
add_subdirectory(queue)
add_subdirectory(quota)
add_subdirectory(acl)
add_subdirectory(settings)
add_subdirectory(metadata)
add_subdirectory(controller)
add_subdirectory(drivers)
add_subdirectory(api)
add_subdirectory(network)
add_subdirectory(cluster)
add_subdirectory(link)
add_subdirectory(tier)
add_subdirectory(backup)
add_subdirectory(server)
add_subdirectory(admin)

millrace_binary(millrace-broker
  LINK lib_base lib_java lib_runtime lib_tls lib_kafka broker_settings broker_api broker_network broker_cluster
    broker_server broker_admin
  PRIVATE_LINK CLI11::CLI11
  FIRST lib_base lib_wire lib_runtime lib_kafka lib_kafka_client lib_tls lib_zk broker_journal broker_log broker_load broker_replica broker_link_partition
    broker_group broker_txn broker_queue_state broker_queue broker_quota broker_acl broker_metadata broker_controller broker_drivers broker_api
    broker_network)
