# Settings are read at the start and when they change.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_runtime lib_tls lib_sasl lib_object_store lib_zk coordinator_zab coordinator_storage
    coordinator_database coordinator_quorum coordinator_server coordinator_backup)
