# This module waits for the coordinator; broker/controller and broker/metadata do the computing.
list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_runtime lib_jobs lib_metrics lib_sasl lib_zk lib_kafka lib_kafka_client broker_events broker_replica broker_quota
    broker_acl broker_settings broker_metadata broker_controller broker_api broker_drivers broker_network
  PRIVATE_LINK nlohmann_json::nlohmann_json)
