// The variables by which Bitnami's images tell a client of ZooKeeper its login and its stores.
#pragma once

#include <string_view>

#include "lib/zk/security.h"

namespace millrace::zk {

// Properties that ZooKeeper does not have: a login of DIGEST-MD5 for a client whose JAAS file has none, and a key store as PEM text.
inline constexpr std::string_view kLoginUser = "login.username";
inline constexpr std::string_view kLoginPassword = "login.password";
inline constexpr std::string_view kKeyStoreText = "ssl.keyStore.text";

// Both read the environment of this process. Properties that are there already stay.

// bitnami/kafka: KAFKA_ZOOKEEPER_PROTOCOL with KAFKA_ZOOKEEPER_USER, _PASSWORD and _TLS_*, and the stores in the image's folder.
void add_bitnami_kafka(runtime::FileSystem& files, Properties& properties);
// bitnami/zookeeper: ZOO_ENABLE_AUTH with ZOO_CLIENT_USER and ZOO_CLIENT_PASSWORD.
void add_bitnami_zookeeper(Properties& properties);

}  // namespace millrace::zk
