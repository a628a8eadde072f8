#include "operator/pki/encoder_secret.h"

#include <nlohmann/json.hpp>

#include "lib/base/bytes.h"
#include "lib/sasl/crypto.h"

namespace millrace::kube_operator::server {
namespace {

kube::ObjectName encoder_name(const kube::ObjectName& cluster) {
    return {cluster.name_space, resources::encoder_secret_name(cluster.name)};
}

std::string encoder_value(const Secret& secret, const kube::ObjectName& cluster) {
    return secret.is_own(cluster.name, name_of(resources::Role::broker))
               ? secret.entry(resources::kEncoderEntry)
               : "";
}

}  // namespace

std::string encoder_version(const Caches& caches, const kube::ObjectName& cluster) {
    constexpr std::size_t kDigestBytes = 8;
    const kube::JsonPtr object = caches.find("Secret", encoder_name(cluster));
    const std::string value = object ? encoder_value(read_secret(*object), cluster) : "";
    if (value.empty()) {
        return "";
    }
    return to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, value).substr(0, kDigestBytes)));
}

void create_encoder_secret(PkiContext& context, const kube::ObjectName& cluster,
                           std::move_only_function<void(Status)> then) {
    auto take = [&context, cluster, then = std::move(then)](const Result<Secrets>& found) mutable {
        const kube::ObjectName name = encoder_name(cluster);
        if (!found) {
            then(fail(found.error()));
        } else if (found->empty()) {
            write_secret(context,
                         {.name = name,
                          .labels = secret_labels(cluster.name, name_of(resources::Role::broker)),
                          .entries = {{resources::kEncoderEntry, make_password()}}},
                         nullptr, [then = std::move(then)](const Result<Secret>& stored) mutable {
                             then(stored ? Status() : fail(stored.error()));
                         });
        } else if (encoder_value(found->begin()->second, cluster).empty()) {
            then(fail(
                Errc::invalid_argument,
                fmt::format("the operator needs the name {} for the brokers' "
                            "password.encoder.secret; give the Secret that has it another name",
                            name.name)));
        } else {
            then({});
        }
    };
    read_secrets(context, cluster.name_space, {encoder_name(cluster).name}, std::move(take));
}

}  // namespace millrace::kube_operator::server
