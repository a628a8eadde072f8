millrace_module(LINK lib_base lib_kafka PRIVATE_LINK nlohmann_json::nlohmann_json)
