#include "broker/journal/bulk_load.h"

#include <algorithm>

namespace millrace::broker::journal {

namespace {

constexpr std::size_t kBulkLogsMin = 4;
constexpr std::size_t kBulkLogsMax = 32;
// The appends that have piled up during one short stall do not reach it.
constexpr int kBulkScore = 48;
// While a log gathers batches for its sync, only the last of three or four appends completes them.
constexpr int kGain = 4;

}  // namespace

void BulkLoad::add(std::size_t bytes, std::size_t logs, std::size_t cheap_bytes) {
    x_bytes += bytes;
    const bool pays = x_bytes >= cheap_bytes && logs >= kBulkLogsMin && logs <= kBulkLogsMax;
    x_score = std::clamp(x_score + (pays ? kGain : -1), 0, kBulkScore);
    x_bypasses = x_score == kBulkScore || (x_bypasses && x_score > 0);
}

bool BulkLoad::gathers() const {
    return x_bypasses && x_score >= kBulkScore - kGain;
}

}  // namespace millrace::broker::journal
