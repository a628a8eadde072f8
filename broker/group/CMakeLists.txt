millrace_module(LINK lib_base lib_java lib_kafka broker_events)
