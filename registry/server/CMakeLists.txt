millrace_module(
  LINK lib_base lib_runtime lib_jobs lib_http lib_metrics lib_sasl lib_kafka lib_kafka_client lib_kafka_admin registry_state registry_api)
