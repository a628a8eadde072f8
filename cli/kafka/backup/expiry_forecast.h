// What retention deletes once a restore is confirmed.
#pragma once

#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"

namespace millrace::cli {

// A sentence for each topic that loses records, or of which that is not known. Whole segments are
// deleted, so the figures are upper bounds.
Result<std::vector<std::string>> forecast_expiry(AdminSession& session);

}  // namespace millrace::cli
