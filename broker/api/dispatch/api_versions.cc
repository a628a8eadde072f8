#include "broker/api/call/handlers.h"
#include "broker/api/dispatch/api_dispatch.h"

namespace millrace::broker::api {
namespace {

// A client may name the broker that it meant to reach, since addresses are reused (KIP-1242).
kafka::ErrorCode check_addressee(const Services& services,
                                 const kafka::ApiVersionsRequest& request) {
    if (request.cluster_id.has_value() != (request.node_id != -1)) {
        return kafka::ErrorCode::invalid_request;
    }
    const bool is_meant = !request.cluster_id || (*request.cluster_id == services.cluster_id &&
                                                  request.node_id == services.broker_id);
    return is_meant ? kafka::ErrorCode::none : kafka::ErrorCode::rebootstrap_required;
}

}  // namespace

void handle_api_versions(Services& services, kafka::ApiVersionsRequest request,
                         Call<kafka::ApiVersionsRequest> call) {
    kafka::ApiVersionsResponse response;
    response.error_code = wire_code(check_addressee(services, request));
    if (response.error_code == wire_code(kafka::ErrorCode::rebootstrap_required)) {
        call.mark_misrouted();
    }
    if (response.error_code != 0) {
        call.respond(response);
        return;
    }
    for (const kafka::ApiInfo& api : kafka::all_apis()) {
        if (is_listed(api, services.features.levels())) {
            response.api_keys.push_back({api.key, api.min_version, api.max_version});
        }
    }
    // Older clients fail on a feature whose lowest level is 0 (KAFKA-17492).
    constexpr std::int16_t kFirstWithLevelZero = 4;
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        if (call.version() >= kFirstWithLevelZero) {
            response.supported_features.push_back({std::string(info.name), 0, info.max_level});
        }
        if (const std::int16_t level = services.features.levels().of(info.feature); level > 0) {
            response.finalized_features.push_back({std::string(info.name), level, level});
        }
    }
    response.finalized_features_epoch = services.features.epoch();
    call.respond(response);
}

}  // namespace millrace::broker::api
