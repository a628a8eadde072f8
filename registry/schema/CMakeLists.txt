millrace_module(LINK lib_base)
