millrace_module(
  LINK lib_base lib_wire lib_zk lib_kafka lib_runtime broker_log broker_replica broker_group broker_txn broker_quota broker_acl broker_settings broker_controller broker_api
  PRIVATE_LINK nlohmann_json::nlohmann_json)
