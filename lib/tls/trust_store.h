// A trust store for those who need it as text, such as https_layer.
#pragma once

#include <string>

#include "lib/runtime/file_system.h"
#include "lib/tls/settings.h"

namespace millrace::tls {

// The certificates that a store of any format trusts; at least one. Errors: those of Context::load.
Result<std::string> read_trusted_as_pem(runtime::FileSystem& files, const Store& store);

}  // namespace millrace::tls
