millrace_module(
  LINK lib_base lib_java lib_runtime lib_kafka lib_kafka_client broker_log broker_replica broker_group broker_txn broker_queue_state
    broker_events broker_settings broker_metadata)
