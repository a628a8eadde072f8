list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LAYERS service
  LINK lib_base lib_runtime lib_jobs lib_zk lib_kafka lib_object_store broker_log broker_tier_format broker_replica broker_settings broker_metadata
    broker_events broker_drivers broker_api broker_cluster)
