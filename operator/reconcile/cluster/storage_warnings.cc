#include "operator/reconcile/cluster/storage_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/collections.h"
#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile {
namespace {

template <auto kField>
std::string reported_text(const BrokerReport& report) {
    const auto& value = report.*kField;
    return value == std::remove_cvref_t<decltype(value)>() ? "" : fmt::to_string(value);
}

struct StorageWarning {
    std::string_view type;
    const char* reason;
    std::string (*detail)(const BrokerReport&);  // empty: the broker has no such trouble
    const char* message;
};
constexpr auto kStorageWarnings = std::to_array<StorageWarning>({
    {kRecordsWarning, "AwaitingReplicas", reported_text<&BrokerReport::awaiting_replicas>,
     "elects no leader for {} partitions until replicas return that may have more records; start "
     "the brokers that its log names"},
    {kRecordsWarning, "SegmentsDamaged", reported_text<&BrokerReport::damaged_segments>,
     "has {} damaged segments that are not repaired; its log names the files"},
    {kRecordsWarning, "RecordsSetAside", reported_text<&BrokerReport::logs_set_aside>,
     "keeps {} logs that no client can read; recover or delete the directories that its log names"},
    {kBucketWarning, "BucketFailing", reported_text<&BrokerReport::bucket_problem>,
     "cannot use the bucket: {:.2000}"},
    {kBucketWarning, "TieringFailing", reported_text<&BrokerReport::tier_problem>,
     "has a problem with the bucket for {:.2000}"},
    {kBucketWarning, "BucketRules", reported_text<&BrokerReport::bucket_warnings>,
     "has found rules of the bucket: {:.2000}"},
    {kExpiryWarning, "ExpiryHeld", reported_text<&BrokerReport::expiry_hold>,
     "lets no records expire: {:.2000}"},
});

std::optional<api::Condition> gravest_warning(const ClusterInput& input, std::string_view type) {
    for (const StorageWarning& warning : kStorageWarnings) {
        for (const BrokerReport& report : input.reports) {
            if (const std::string detail = warning.type == type ? warning.detail(report) : "";
                !detail.empty()) {
                return condition(std::string(type), true, warning.reason,
                                 fmt::format("broker {} ", report.broker_id) +
                                     fmt::format(fmt::runtime(warning.message), detail));
            }
        }
    }
    const api::Condition* before = api::find_condition(input.cluster.status.conditions, type);
    const auto is_silent = [&input](const api::ClusterNode& node) {
        return api::find_condition(node.status.conditions, "Lost") == nullptr &&
               find_by(input.reports, node.spec.node_id, &BrokerReport::broker_id) == nullptr;
    };
    return before != nullptr && std::ranges::any_of(input.nodes, is_silent) ? std::optional(*before)
                                                                            : std::nullopt;
}

}  // namespace

void report_storage_warnings(const ClusterInput& input, std::vector<api::Condition>& conditions) {
    for (const char* type : {kRecordsWarning, kBucketWarning, kExpiryWarning}) {
        stamp_or_withdraw(conditions, type, gravest_warning(input, type),
                          input.cluster.metadata.generation, input.environment.now);
    }
}

}  // namespace millrace::kube_operator::reconcile
