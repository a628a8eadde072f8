list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(LINK lib_base lib_wire lib_runtime lib_kafka lib_object_store broker_log broker_bucket)
millrace_schemas(${CMAKE_CURRENT_SOURCE_DIR}/archive.schema)
