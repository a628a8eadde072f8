millrace_module(LINK lib_base PRIVATE_LINK PkgConfig::pcre2 PkgConfig::re2)
