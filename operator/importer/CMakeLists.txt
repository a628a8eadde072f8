millrace_module(
  LINK lib_base operator_conversion operator_kube operator_strimzi operator_bitnami
  PRIVATE_LINK nlohmann_json::nlohmann_json)
