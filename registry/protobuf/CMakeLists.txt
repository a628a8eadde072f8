millrace_module(LINK lib_base registry_schema PRIVATE_LINK ${PROTOBUF_ARCHIVE})
