millrace_module(
  LAYERS delivery
  LINK lib_base lib_runtime lib_kafka broker_events broker_log broker_replica broker_group broker_queue_state)
