millrace_module(LINK lib_base lib_java registry_schema)
