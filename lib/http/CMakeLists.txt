# Admin pages and API calls are rare next to the requests of clients.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(LINK lib_base lib_runtime PRIVATE_LINK PkgConfig::httplib OpenSSL::SSL)
