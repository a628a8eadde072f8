// The records of a batch of any format, one after the other.
#pragma once

#include <functional>

#include "broker/log/format/batch_header.h"
#include "lib/kafka/record.h"

namespace millrace::broker::log {

// Until visit answers false. Whether it never did. Errors: malformed, too_large, unsupported.
Result<bool> visit_records(const BatchHeader& header, BytesView batch,
                           const std::function<bool(const kafka::Record&)>& visit);

}  // namespace millrace::broker::log
