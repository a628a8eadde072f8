// Checks the object of one segment in a bucket against its entry in the manifest.
#pragma once

#include <string>

#include "broker/tier/format/store_access.h"

namespace millrace::cli {

// Checks the size, the index, the state of the producers and the label, and with `reads_records`
// every block. Returns what is wrong, or an empty text. The errors are those of the store, and
// unsupported for an object of a later release.
jobs::Job<std::string> verify_object(broker::bucket::StoreAccess& store, std::string key,
                                     broker::bucket::RemoteSegment segment, bool reads_records);

}  // namespace millrace::cli
