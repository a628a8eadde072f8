# The bytes of objects pass only through memcpy, the checksums and the streams, which are compiled elsewhere.
set(MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(LINK lib_base lib_wire lib_runtime lib_http lib_tls lib_sasl PRIVATE_LINK PkgConfig::pugixml nlohmann_json::nlohmann_json)
