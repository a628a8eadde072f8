millrace_module(LINK registry_schema registry_state lib_base PRIVATE_LINK PkgConfig::re2)
