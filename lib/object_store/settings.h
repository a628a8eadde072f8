// Where a store is and how to authenticate to it. The broker and the command line share these names.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/object_store/store.h"
#include "lib/runtime/runtime.h"

namespace millrace::object_store {

// Returns the value of a setting such as millrace.bucket.url, or nothing if it is not set or empty.
using SettingSource = std::function<std::optional<std::string>(std::string_view name)>;

// Checks the settings, and makes the store that millrace.bucket.url names. It makes no connection,
// and does not wait for the directory.
// Errors: invalid_argument, which names the setting.
Result<std::unique_ptr<Store>> open_store(runtime::Runtime runtime, const SettingSource& settings);

}  // namespace millrace::object_store
