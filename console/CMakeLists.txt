# The console answers a few requests a second.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised millrace_without_unwinding)

add_subdirectory(assets)
millrace_module(
  LAYERS admin schemas records
  LINK lib_base lib_wire lib_runtime lib_http lib_sasl lib_zk lib_kafka lib_kafka_client lib_kafka_admin
       registry_schema registry_records registry_client console_assets
  PRIVATE_LINK nlohmann_json::nlohmann_json)
