# The YAML reader catches the exceptions of its library.
list(REMOVE_ITEM MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_http lib_metrics
  PRIVATE_LINK nlohmann_json::nlohmann_json yaml-cpp)
