millrace_module(
  LINK lib_base lib_runtime lib_http lib_tls operator_api operator_kube operator_local_apiserver
  PRIVATE_LINK ${re2_LINK_LIBRARIES} OpenSSL::Crypto nlohmann_json::nlohmann_json)
