list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_java lib_runtime lib_sasl lib_kafka lib_kafka_admin lib_rebalance broker_acl broker_settings
    broker_journal broker_metadata cli_frame cli_zk_connection cli_kafka_connection
  PRIVATE_LINK nlohmann_json::nlohmann_json)
