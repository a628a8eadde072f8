set(MILLRACE_PRECOMPILED precompiled_protocols)
millrace_module(LINK lib_base lib_runtime lib_tls lib_sasl lib_kafka)
