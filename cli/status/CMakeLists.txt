list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_zk lib_kafka lib_kafka_client lib_kafka_admin console cli_frame
    cli_kafka_connection cli_kafka_admin cli_kube
  PRIVATE_LINK nlohmann_json::nlohmann_json)
