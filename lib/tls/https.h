// TLS for runtime::UrlClient.
#pragma once

#include "lib/http/url_client.h"
#include "lib/tls/settings.h"

namespace millrace::tls {

// The stores must be given as text. No file is read, except the system's authorities if the settings
// have neither a trust store nor a server_name. Any thread may call this.
runtime::TlsLayer https_layer(Settings settings);

}  // namespace millrace::tls
