set(MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_wire
  PRIVATE_LINK ZLIB::ZLIB PkgConfig::snappy PkgConfig::lz4 PkgConfig::zstd)
file(GLOB schemas CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.schema)
millrace_schemas(${schemas} API_TABLE lib/kafka/api_table)
