# The bytes of snapshots pass only through memcpy and OpenSSL.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_wire lib_runtime lib_jobs lib_sasl lib_object_store coordinator_tree coordinator_zab
    coordinator_storage coordinator_database coordinator_quorum coordinator_server)
