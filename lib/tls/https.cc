#include "lib/tls/https.h"

#include "lib/tls/network.h"
#include "lib/tls/openssl_context.h"

namespace millrace::tls {

runtime::TlsLayer https_layer(Settings settings) {
    settings.has_older_suites = true;
    return [context = OpensslContext::make(settings,
                                           {.key_store = to_bytes(settings.key_store.text),
                                            .trust_store = to_bytes(settings.trust_store.text)})](
               runtime::Loop& loop,
               runtime::Network& plain) -> Result<std::unique_ptr<runtime::Network>> {
        return make_network(loop, plain, std::make_shared<ReloadingContext>("https", TRY(context)));
    };
}

}  // namespace millrace::tls
