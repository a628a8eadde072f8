millrace_module(LINK lib_base operator_api PRIVATE_LINK nlohmann_json::nlohmann_json)
