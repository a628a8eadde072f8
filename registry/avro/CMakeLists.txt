millrace_module(LINK registry_schema lib_base PRIVATE_LINK PkgConfig::re2)
