# The admin pages and four-letter words are rare next to the requests of clients.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_runtime lib_http lib_metrics lib_tls lib_zk coordinator_zab coordinator_storage
    coordinator_database coordinator_clients coordinator_server coordinator_backup
  PRIVATE_LINK nlohmann_json::nlohmann_json)
