millrace_module(
  LINK lib_base lib_sasl operator_api operator_importer_conversion operator_resources operator_kube operator_local_apiserver
  PRIVATE_LINK nlohmann_json::nlohmann_json)
