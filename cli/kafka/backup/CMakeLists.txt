list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_kafka lib_kafka_client lib_kafka_admin lib_object_store lib_rebalance broker_tier_format broker_backup_format cli_frame
    cli_kafka_connection cli_kafka_admin cli_bucket
  PRIVATE_LINK nlohmann_json::nlohmann_json)
