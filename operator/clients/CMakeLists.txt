millrace_module(
  LINK lib_base lib_runtime lib_http lib_tls lib_sasl lib_zk lib_kafka lib_kafka_client lib_kafka_admin
    lib_rebalance operator_resources operator_reconcile operator_kube operator_state operator_pki
  PRIVATE_LINK nlohmann_json::nlohmann_json)
