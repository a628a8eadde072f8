# This module waits for the coordinators and for other clusters; broker/link/partition copies the records.
list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LAYERS model copy control
  LINK lib_base lib_java lib_runtime lib_jobs lib_wire lib_http lib_object_store lib_tls lib_sasl lib_zk lib_kafka lib_kafka_client lib_kafka_admin broker_log broker_replica broker_link_partition
    broker_events broker_quota broker_acl broker_settings broker_metadata broker_api broker_drivers broker_cluster
  PRIVATE_LINK nlohmann_json::nlohmann_json)
