millrace_module(LINK lib_base lib_kafka)
