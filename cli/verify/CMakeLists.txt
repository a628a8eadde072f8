millrace_module(
  LINK lib_base lib_wire lib_runtime lib_kafka coordinator_zab coordinator_storage broker_journal
    broker_log cli_frame)
