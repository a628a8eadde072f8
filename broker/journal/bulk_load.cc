#include "broker/journal/bulk_load.h"

#include <algorithm>

namespace millrace::broker::journal {

namespace {

constexpr std::size_t kBulkLogsMin = 4;
constexpr std::size_t kBulkLogsMax = 32;
// The appends that have piled up during one short stall do not reach it.
constexpr int kBulkScore = 24;

}  // namespace

void BulkLoad::add(std::size_t logs, bool is_queued) {
    const bool pays = is_queued && logs >= kBulkLogsMin && logs <= kBulkLogsMax;
    x_score = std::clamp(x_score + (pays ? 2 : -1), 0, kBulkScore);
    x_bypasses = x_score == kBulkScore || (x_bypasses && x_score > 0);
}

}  // namespace millrace::broker::journal
