millrace_module(LINK lib_base lib_kafka lib_runtime broker_log broker_group lib_sasl PRIVATE_LINK OpenSSL::Crypto)
