#include "cli/zk/connection/zk_security.h"

#include "cli/frame/server_process.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/sasl/jvm_flags.h"
#include "lib/zk/bitnami.h"

namespace millrace::cli {
namespace {

Result<std::vector<Property>> read_properties(const std::string& path) {
    return read_property_file(*runtime::make_posix_file_system(), path);
}

ZkSecurity of_flags(const std::string& flags) {
    return {.jvm_flags = flags, .properties = zk::properties_of(flags)};
}

}  // namespace

ZkSecurity ZkSecurity::of_zookeeper_script() {
    ZkSecurity security =
        of_flags(from_environment("CLIENT_JVMFLAGS") + " " + from_environment("JVMFLAGS"));
    zk::add_bitnami_zookeeper(security.properties);
    return security;
}

ZkSecurity ZkSecurity::of_kafka_script() {
    ZkSecurity security = of_flags(sasl::kafka_jvm_flags());
    zk::add_bitnami_kafka(*runtime::make_posix_file_system(), security.properties);
    return security;
}

Status ZkSecurity::add_zookeeper_file(const std::string& path) {
    constexpr std::string_view kPrefix = "zookeeper.";
    for (const Property& entry : TRY(read_properties(path))) {
        if (entry.key.starts_with(kPrefix)) {
            properties[entry.key.substr(kPrefix.size())] = entry.value;
        }
    }
    return {};
}

Status ZkSecurity::add_kafka_file(const std::string& path) {
    for (const Property& entry : TRY(read_properties(path))) {
        zk::set_from_kafka(properties, entry.key, entry.value);
    }
    return {};
}

Status ZkSecurity::add_authorizer_file(const std::string& path) {
    constexpr std::string_view kPrefix = "authorizer.";
    TRY(add_kafka_file(path));
    for (const Property& entry : TRY(read_properties(path))) {
        if (entry.key.starts_with(kPrefix)) {
            zk::set_from_kafka(properties, entry.key.substr(kPrefix.size()), entry.value);
        }
    }
    return {};
}

Result<std::unique_ptr<zk::ClientSecurity>> ZkSecurity::load(EventRunner& runner) const {
    return zk::ClientSecurity::load(runner.loop(), runner.network(),
                                    *runtime::make_posix_file_system(), properties, jvm_flags);
}

}  // namespace millrace::cli
