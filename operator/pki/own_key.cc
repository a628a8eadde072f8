#include "operator/pki/own_key.h"

#include <nlohmann/json.hpp>

#include "lib/base/bytes.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/sasl/crypto.h"
#include "lib/zk/acl.h"
#include "operator/kube/json_text.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using nlohmann::json;

constexpr Duration kRetry = 1s;
constexpr std::string_view kField = "key";

}  // namespace

OwnKey::~OwnKey() {
    x_loop.cancel(x_timer);
}

void OwnKey::load(std::function<void()> on_loaded) {
    x_on_loaded = std::move(on_loaded);
    ask();
}

void OwnKey::ask() {
    x_client.get(type_of("Secret"), x_secret, [this](const Result<JsonPtr>& found) {
        if (found) {
            take(**found);
        } else if (found.error().code == Errc::not_found) {
            make();
        } else {
            later(found.error().message);
        }
    });
}

void OwnKey::take(const json& secret) {
    x_key = kube::text_at(secret, {"data", kField});
    if (x_key.empty()) {
        make();  // an installation makes the Secret, and leaves it to the operator to fill it
        return;
    }
    x_on_loaded();
}

void OwnKey::make() {
    // 256 bits as hexadecimal digits, which are also valid base64. The key is never decoded.
    const std::string key = to_hex(as_bytes(sasl::random_bytes(32)));
    const json secret = {
        {"apiVersion", "v1"},
        {"kind", "Secret"},
        {"metadata", {{"name", x_secret.name}, {"namespace", x_secret.name_space}}},
        {"data", {{kField, key}}}};
    x_client.apply(type_of("Secret"), std::make_shared<const json>(secret), {},
                   [this](const Result<JsonPtr>& stored) {
                       stored ? take(**stored) : later(stored.error().message);
                   });
}

void OwnKey::later(const std::string& why) {
    if (why != x_last_reason) {
        log_warning("operator", "waiting for the operator's key in Secret {}: {}",
                    x_secret.to_string(), why);
        x_last_reason = why;
    }
    x_timer = x_loop.run_after(kRetry, [this] { ask(); });
}

std::string OwnKey::sign(std::string_view text) const {
    constexpr std::size_t kBytes = 16;
    return loaded()
               ? to_hex(as_bytes(sasl::hmac(sasl::Hash::sha256, x_key, text).substr(0, kBytes)))
               : "";
}

std::string OwnKey::login(const kube::ObjectName& ensemble) const {
    CHECK(loaded());
    const Result<std::string> hashed =
        zk::digest_id(fmt::format("{}:{}", ensemble.to_string(), x_key), "SHA-256");
    CHECK(hashed.has_value());
    return "operator" + hashed->substr(hashed->find(':'));
}

}  // namespace millrace::kube_operator::server
