// POST pods/…/eviction: the deletion of a pod that disruption budgets can forbid (policy/v1).
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/local/apiserver/api_call.h"
#include "operator/local/apiserver/object_meta.h"

namespace millrace::kube_operator::local {
namespace {

using Json = nlohmann::json;

constexpr const char* kBudgets = "poddisruptionbudgets.policy";

// The selector of an object in the words of a query.
std::string selector_text(const Json& selector) {
    std::vector<std::string> terms;
    for (const auto& [key, value] : value_at(selector, {"matchLabels"}).items()) {
        terms.push_back(fmt::format("{}={}", key, value.get<std::string>()));
    }
    for (const Json& expression : value_at(selector, {"matchExpressions"})) {
        const std::string key = text_at(expression, {"key"});
        const std::string by = text_at(expression, {"operator"});
        const bool has_values = by == "In" || by == "NotIn";
        terms.push_back(
            has_values
                ? fmt::format(
                      "{} {} ({})", key, by == "In" ? "in" : "notin",
                      fmt::join(value_at(expression, {"values"}).get<std::vector<std::string>>(),
                                ","))
                : (by == "Exists" ? "" : "!") + key);
    }
    return fmt::format("{}", fmt::join(terms, ","));
}

// A number, or a share of the total such as "50%", rounded up.
std::int64_t amount(const Json& value, std::int64_t total) {
    if (value.is_number_integer()) {
        return value.get<std::int64_t>();
    }
    constexpr std::int64_t kWhole = 100;
    const std::int64_t percent = std::strtoll(value.get<std::string>().c_str(), nullptr, 10);
    return (total * percent + kWhole - 1) / kWhole;
}

bool is_healthy(const Json& pod) {
    const Json& ready =
        kube::item_named(value_at(pod, {"status", "conditions"}), {"type"}, "Ready");
    return text_at(ready, {"status"}) == "True" && !is_being_deleted(pod);
}

bool forbids(const Json& budget, const std::vector<JsonPtr>& pods, const Json& leaving) {
    const Json& selector = value_at(budget, {"spec", "selector"});
    const Result<LabelSelector> selects = LabelSelector::parse(selector_text(selector));
    const auto is_selected = [&](const Json& pod) {
        return !selector.is_null() && selects &&
               selects->matches(value_at(pod, {"metadata", "labels"}));
    };
    const bool frees_unhealthy =
        text_at(budget, {"spec", "unhealthyPodEvictionPolicy"}) == "AlwaysAllow";
    if (!is_selected(leaving) || (frees_unhealthy && !is_healthy(leaving))) {
        return false;
    }
    std::int64_t total = 0;
    std::int64_t left = 0;
    const std::string leaving_uid = text_at(leaving, {"metadata", "uid"});
    for (const JsonPtr& pod : pods) {
        if (is_selected(*pod)) {
            ++total;
            left += is_healthy(*pod) && text_at(*pod, {"metadata", "uid"}) != leaving_uid ? 1 : 0;
        }
    }
    const Json& at_least = value_at(budget, {"spec", "minAvailable"});
    const Json& at_most = value_at(budget, {"spec", "maxUnavailable"});
    return !at_least.is_null()  ? left < amount(at_least, total)
           : !at_most.is_null() ? left < total - amount(at_most, total)
                                : false;
}

}  // namespace

ApiResult<ApiOutcome> ApiCore::evict(Call& call) {
    WriteRequest request = API_TRY(call.write());
    request.subresource.clear();
    const DeleteRequest options = API_TRY(read_delete_options(call));
    request.dry_run = request.dry_run || options.dry_run;
    const std::string& space = call.path.name_space;
    const JsonPtr pod = x_store.find(call.key());
    // A pod that never ran, or has ended, is missed by nobody.
    if (pod && text_at(*pod, {"status", "phase"}) == "Running") {
        const std::vector<JsonPtr> pods = x_store.list(call.resource->store_name(), space);
        for (const JsonPtr& budget : x_store.list(kBudgets, space)) {
            if (forbids(*budget, pods, *pod)) {
                ApiError error = too_many_requests(
                    "Cannot evict pod as it would violate the pod's disruption budget.");
                error.causes.push_back({"DisruptionBudget",
                                        "The disruption budget " + kube::name_of(*budget).name +
                                            " allows no disruption",
                                        ""});
                return refuse(std::move(error));
            }
        }
    }
    API_TRY(x_writer.remove(request, options));
    ApiAnswer answer = json_answer({{"kind", "Status"},
                                    {"apiVersion", "v1"},
                                    {"metadata", Json::object()},
                                    {"status", "Success"},
                                    {"code", 201}},
                                   201);
    answer.revision = x_store.revision();
    return answer;
}

}  // namespace millrace::kube_operator::local
