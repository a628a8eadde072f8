list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_http lib_rebalance cli_frame cli_kafka_connection cli_console cli_registry
  PRIVATE_LINK nlohmann_json::nlohmann_json)
