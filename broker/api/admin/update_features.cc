// UpdateFeatures (KIP-584). The controller applies all updates of a request or none of them.
#include "broker/api/call/handlers.h"
#include "broker/events/event.h"

namespace millrace::broker::api {

namespace {

constexpr events::Kind kFeatureRequested{"feature_requested", "features"};

}  // namespace

void handle_update_features(Services& services, kafka::UpdateFeaturesRequest request,
                            Call<kafka::UpdateFeaturesRequest> call) {
    using kafka::ErrorCode;
    constexpr std::int16_t kFirstWithoutResults = 2;
    // Each result repeats the message, so a request with many entries is refused as a whole.
    constexpr std::size_t kResultsMax = 100;
    // A lowering may take effect although its request times out.
    if (services.cluster.is_controller() && !request.validate_only &&
        request.feature_updates.size() <= kResultsMax) {
        for (const auto& update : request.feature_updates) {
            services.events.emit({kFeatureRequested, events::of_cluster(update.feature),
                                  "the feature is to get another level",
                                  fmt::format("level {}", update.max_version_level), "",
                                  call.asker()});
        }
    }
    services.cluster.update_features(request, [request, call](ErrorCode error, std::string why) {
        kafka::UpdateFeaturesResponse response;
        std::optional<std::string> message;
        if (!why.empty()) {
            message = std::move(why);
        }
        if (error == ErrorCode::not_controller || call.version() >= kFirstWithoutResults ||
            request.feature_updates.size() > kResultsMax) {
            response.error_code = wire_code(error);
            response.error_message = message;
        } else {
            // The older versions are answered as by Kafka 3.9 in ZooKeeper mode.
            response.error_message.reset();
            if (error == ErrorCode::invalid_update_version) {
                error = ErrorCode::invalid_request;
            }
            for (const auto& update : request.feature_updates) {
                response.results.push_back({update.feature, wire_code(error), message});
            }
        }
        call.respond(response);
    });
}

}  // namespace millrace::broker::api
