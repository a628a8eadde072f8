// A bucket of S3, or of Google's XML API, as a store.
#pragma once

#include <memory>

#include "lib/object_store/http_store.h"

namespace millrace::object_store {

std::unique_ptr<HttpStore> make_s3_store(runtime::Runtime runtime, Routes routes,
                                         const HttpConfiguration& configuration);

}  // namespace millrace::object_store
