# Exceptions pass through this module to the handler in the embedded API server.
list(REMOVE_ITEM MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(LINK lib_base lib_kafka PRIVATE_LINK nlohmann_json::nlohmann_json)
