# This module changes most often, and smaller runs keep the wait for its tests short.
set(MILLRACE_UNITY_FILES 32)
millrace_module(
  LINK lib_base lib_runtime lib_metrics lib_sasl lib_kafka lib_kafka_client broker_log
    broker_replica broker_group broker_txn broker_share_state broker_quota broker_acl broker_settings broker_metadata
    broker_controller broker_queue)
