# A comparison recurses through up to 400 levels.
list(APPEND MILLRACE_OPTIMISATION millrace_small_frames)
millrace_module(LINK lib_base lib_java registry_schema)
