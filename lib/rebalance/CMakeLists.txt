set(MILLRACE_PRECOMPILED precompiled_protocols)
millrace_module(LINK lib_base lib_kafka lib_kafka_client lib_kafka_admin ALONE admin.cc execution.cc)
