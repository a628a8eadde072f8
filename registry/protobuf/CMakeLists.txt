# This module catches the exceptions of libprotobuf.
list(REMOVE_ITEM MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(LINK lib_base registry_schema PRIVATE_LINK ${PROTOBUF_ARCHIVE})
