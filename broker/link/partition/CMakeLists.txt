millrace_module(
  LINK lib_base lib_runtime lib_wire lib_kafka lib_kafka_client lib_kafka_admin broker_events broker_log broker_replica
  PRIVATE_LINK nlohmann_json::nlohmann_json)
