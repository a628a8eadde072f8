set(MILLRACE_PRECOMPILED precompiled_handlers)
millrace_module(
  LAYERS call records groups admin dispatch BY_LAYER
  LINK lib_base lib_java lib_runtime lib_metrics lib_sasl lib_kafka lib_kafka_client broker_events broker_log
    broker_replica broker_group broker_txn broker_queue_state broker_quota broker_acl broker_settings broker_metadata
    broker_controller broker_queue broker_drivers)
