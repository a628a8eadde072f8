# Authentication spends its time in OpenSSL and GSSAPI.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_runtime lib_http lib_tls
  PRIVATE_LINK OpenSSL::Crypto nlohmann_json::nlohmann_json PkgConfig::re2 ${CMAKE_DL_LIBS})
