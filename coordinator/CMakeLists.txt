set(MILLRACE_OPTIMISATION millrace_without_unwinding)

# Lowest layer first.
add_subdirectory(tree)
add_subdirectory(zab)
add_subdirectory(storage)
add_subdirectory(database)
add_subdirectory(clients)
add_subdirectory(quorum)
add_subdirectory(server)
add_subdirectory(backup)
add_subdirectory(admin)
add_subdirectory(settings)

millrace_binary(millrace-coordinator
  LINK lib_base lib_runtime lib_http lib_metrics lib_tls coordinator_server coordinator_backup
    coordinator_admin coordinator_settings coordinator_storage
  PRIVATE_LINK CLI11::CLI11)
