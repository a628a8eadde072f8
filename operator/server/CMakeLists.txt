millrace_module(
  LINK lib_base lib_runtime lib_kafka lib_rebalance lib_sasl lib_tls lib_zk operator_api operator_resources operator_reconcile operator_kube operator_local
  PRIVATE_LINK nlohmann_json::nlohmann_json OpenSSL::Crypto)
