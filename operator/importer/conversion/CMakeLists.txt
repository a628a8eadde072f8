millrace_module(LINK lib_base PRIVATE_LINK nlohmann_json::nlohmann_json)
