millrace_module(LINK lib_base lib_zk lib_kafka broker_events broker_metadata)
