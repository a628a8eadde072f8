millrace_module(
  LAYERS format files segment partition directory
  LINK lib_base lib_wire lib_runtime lib_metrics lib_kafka broker_events broker_journal
  PRIVATE_LINK ZLIB::ZLIB)
