millrace_module(LINK lib_base lib_runtime lib_kafka)
