millrace_module(
  LINK lib_base lib_java lib_runtime lib_tls lib_sasl lib_kafka lib_kafka_client broker_quota broker_settings
    broker_metadata broker_api)
