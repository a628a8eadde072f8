# The HTTP server goes on after an exception in a route, so destructors must run here.
set(MILLRACE_OPTIMISATION "")
millrace_module(
  LINK lib_base lib_runtime lib_http lib_metrics lib_zk lib_kafka lib_kafka_client broker_log broker_group
    broker_settings broker_metadata broker_controller broker_queue broker_queue_state broker_api broker_drivers
    broker_tier broker_server
  PRIVATE_LINK nlohmann_json::nlohmann_json)
