# This module starts and stops the others.
list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_runtime lib_metrics lib_sasl lib_zk lib_kafka lib_kafka_client broker_events broker_log broker_replica broker_settings broker_metadata
    broker_queue broker_api broker_drivers broker_network broker_cluster broker_link broker_tier broker_backup)
