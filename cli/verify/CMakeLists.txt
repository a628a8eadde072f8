list(APPEND MILLRACE_OPTIMISATION millrace_without_unwinding)
millrace_module(
  LINK lib_base lib_wire lib_runtime lib_jobs lib_kafka lib_object_store coordinator_zab coordinator_storage
    broker_journal broker_log broker_tier_format cli_frame cli_bucket)
