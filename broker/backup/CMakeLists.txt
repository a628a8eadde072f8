list(APPEND MILLRACE_OPTIMISATION millrace_lightly_optimised)
millrace_module(
  LAYERS context take restore service
  LINK lib_base lib_wire lib_runtime lib_jobs lib_sasl lib_zk lib_kafka lib_kafka_client lib_object_store broker_log broker_tier_format broker_backup_format
    broker_replica broker_link_partition broker_group broker_txn broker_acl broker_settings broker_metadata broker_drivers broker_api broker_cluster
    broker_events broker_link broker_tier lib_kafka_admin)
