#include "operator/reconcile/cluster/disk_trouble.h"

#include <fmt/format.h>

namespace millrace::kube_operator::reconcile {

std::optional<api::Condition> disk_trouble(const std::vector<BrokerReport>& reports) {
    for (const BrokerReport& report : reports) {
        if (!report.hanging_directories.empty()) {
            return not_ready(
                "DiskHanging",
                fmt::format(
                    "the disk of {} on broker {} does not answer; check its volume and node",
                    *report.hanging_directories.begin(), report.broker_id));
        }
        if (!report.full_directories.empty()) {
            return not_ready(
                "DiskFull",
                fmt::format(
                    "{} on broker {} is full and takes no records; expand its volume, or lower retention",
                    *report.full_directories.begin(), report.broker_id));
        }
    }
    return std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
