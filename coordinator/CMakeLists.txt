add_subdirectory(tree)
add_subdirectory(zab)
add_subdirectory(storage)
add_subdirectory(server)

millrace_module(LINK lib_base lib_runtime lib_sasl lib_tls lib_zk coordinator_zab coordinator_storage coordinator_server)
millrace_binary(millrace-coordinator LINK coordinator coordinator_server lib_runtime
  PRIVATE_LINK CLI11::CLI11)
