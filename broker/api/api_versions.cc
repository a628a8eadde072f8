#include "broker/api/api_dispatch.h"
#include "broker/api/handlers.h"

namespace millrace::broker::api {

void handle_api_versions(Services& services, kafka::ApiVersionsRequest,
                         Call<kafka::ApiVersionsRequest> call) {
    kafka::ApiVersionsResponse response;
    for (const kafka::ApiInfo& api : served_apis()) {
        response.api_keys.push_back({api.key, api.min_version, api.max_version});
    }
    response.finalized_features_epoch = services.features.epoch();
    call.respond(response);
}

}  // namespace millrace::broker::api
