# The admin listener catches what the callbacks for /metrics and /readyz throw, and continues.
list(REMOVE_ITEM MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_metrics lib_sasl lib_zk lib_kafka lib_kafka_client lib_kafka_admin lib_rebalance operator_api
    operator_resources operator_reconcile operator_kube operator_state operator_pki operator_clients
  PRIVATE_LINK nlohmann_json::nlohmann_json)
