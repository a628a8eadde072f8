// A container of Azure Blob Storage as a store.
#pragma once

#include <memory>

#include "lib/object_store/http_store.h"

namespace millrace::object_store {

std::unique_ptr<HttpStore> make_azure_store(runtime::Runtime runtime, Routes routes,
                                            const HttpConfiguration& configuration);

}  // namespace millrace::object_store
