list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_java lib_runtime lib_jobs lib_tls lib_kafka lib_kafka_client lib_kafka_admin lib_rebalance cli_frame cli_kafka_connection cli_kafka_admin
  PRIVATE_LINK nlohmann_json::nlohmann_json)
