millrace_module(
  LINK lib_base lib_http lib_tls lib_runtime operator_api operator_resources operator_reconcile operator_kube
  PRIVATE_LINK nlohmann_json::nlohmann_json)
