millrace_module(LINK lib_base lib_wire lib_runtime lib_sasl lib_tls lib_zk coordinator_tree coordinator_storage coordinator_zab
  PRIVATE_LINK nlohmann_json::nlohmann_json)
