millrace_module(LINK lib_base lib_kafka lib_zk PRIVATE_LINK nlohmann_json::nlohmann_json)
