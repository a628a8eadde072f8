millrace_module(
  LINK lib_base lib_java lib_wire lib_runtime lib_kafka lib_kafka_client broker_journal cli_frame
    cli_kafka_connection lib_sasl registry_schema registry_state registry_records registry_client console
  PRIVATE_LINK nlohmann_json::nlohmann_json)
