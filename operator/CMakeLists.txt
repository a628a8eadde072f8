# The operator mostly waits for the API server.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised millrace_without_unwinding)

# Lowest layer first.
add_subdirectory(api)
add_subdirectory(resources)
add_subdirectory(reconcile)
add_subdirectory(kube)
add_subdirectory(state)
add_subdirectory(pki)
add_subdirectory(clients)
add_subdirectory(server)
add_subdirectory(local/cel)
add_subdirectory(local/apiserver)
add_subdirectory(local/kubelet)
add_subdirectory(local)
add_subdirectory(importer/conversion)
add_subdirectory(importer/strimzi)
add_subdirectory(importer/bitnami)
add_subdirectory(importer)

millrace_binary(millrace-operator
  LINK lib_base lib_runtime lib_http operator_api operator_importer operator_kube operator_server
    operator_local
  PRIVATE_LINK CLI11::CLI11 nlohmann_json::nlohmann_json)
