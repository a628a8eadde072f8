# Settings are read at the start and when they change.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LINK lib_base lib_java lib_runtime lib_sasl lib_kafka broker_journal broker_log broker_group
  PRIVATE_LINK OpenSSL::Crypto)
