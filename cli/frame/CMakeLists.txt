millrace_module(LINK lib_base lib_java lib_runtime lib_zk lib_kafka lib_kafka_client)
