millrace_module(
  LINK lib_base lib_java lib_runtime lib_tls lib_sasl lib_object_store lib_kafka lib_kafka_client lib_kafka_admin registry_client
    cli_frame cli_zk_connection
  PRIVATE_LINK nlohmann_json::nlohmann_json)
