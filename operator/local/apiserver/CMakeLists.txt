# The API server catches the exceptions of the JSON library, and continues.
list(REMOVE_ITEM MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_runtime lib_http operator_api operator_kube operator_local_cel
  PRIVATE_LINK ${re2_LINK_LIBRARIES} nlohmann_json::nlohmann_json)
