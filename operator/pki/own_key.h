// The key of this operator: a Secret beside its Lease, made at the first start. From it come the logins by which ensembles know the
// operator; whoever has it may do everything with them.
#pragma once

#include <string>

#include "lib/runtime/loop.h"
#include "operator/kube/client.h"

namespace millrace::kube_operator::server {

class OwnKey {
 public:
    // Loop and client outlive the key.
    OwnKey(runtime::Loop& loop, kube::Client& client, kube::ObjectName secret)
        : x_loop(loop), x_client(client), x_secret(std::move(secret)) {}
    ~OwnKey();
    OwnKey(const OwnKey&) = delete;
    OwnKey& operator=(const OwnKey&) = delete;

    // Calls back once the key is there. An API that refuses is asked again.
    void load(std::function<void()> on_loaded);
    bool loaded() const { return !x_key.empty(); }

    // "user:password" at one ensemble; always the same.
    std::string login(const kube::ObjectName& ensemble) const;

    // 32 hexadecimal digits that nobody can compute without the key. Empty until it is loaded.
    std::string sign(std::string_view text) const;

 private:
    void ask();
    void make();
    void take(const nlohmann::json& secret);
    void later(const std::string& why);

    runtime::Loop& x_loop;
    kube::Client& x_client;
    kube::ObjectName x_secret;
    std::function<void()> x_on_loaded;
    std::string x_key;
    std::string x_last_reason;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace millrace::kube_operator::server
