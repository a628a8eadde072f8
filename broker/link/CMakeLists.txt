# This module waits for the coordinators and for other clusters; broker/mirror copies the records.
list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_java lib_runtime lib_wire lib_tls lib_sasl lib_zk lib_kafka lib_kafka_client broker_log broker_replica broker_mirror
    broker_quota broker_acl broker_settings broker_metadata broker_api broker_drivers broker_cluster
  PRIVATE_LINK nlohmann_json::nlohmann_json)
