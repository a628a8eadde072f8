#include "lib/kafka/admin/link_admin.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/features.h"

namespace millrace::kafka {
namespace {

constexpr std::string_view kLinkFeature = info_of(Feature::link).name;

template <class Response>
Status check_link_response(const Result<Response>& response) {
    if (!response) {
        return fail(response.error());
    }
    const ErrorCode code = top_error(*response);
    if (code == ErrorCode::none) {
        return {};
    }
    return fail(code == ErrorCode::resource_not_found ? Errc::not_found : Errc::invalid_argument,
                response->error_message.value_or(std::string(message_of(code))));
}

// A broker without links would close the connection at the first request about them.
void check_has_links(ClusterClient& client, std::function<void(Status)> then) {
    ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = "1";
    client.call(
        TheController{}, std::move(request),
        [then = std::move(then)](const Result<ApiVersionsResponse>& response) {
            const auto is_link = [](const auto& feature) { return feature.name == kLinkFeature; };
            if (!response) {
                then(fail(response.error()));
            } else if (std::ranges::none_of(response->supported_features, is_link)) {
                then(fail(Errc::unsupported,
                          "the controller of this cluster has no links: it runs Apache Kafka or an "
                          "earlier release of Millrace"));
            } else {
                then({});
            }
        });
}

void raise_link_level(ClusterClient& client, std::function<void(Status)> then) {
    UpdateFeaturesRequest request;
    auto& update = request.feature_updates.emplace_back();
    update.feature = kLinkFeature;
    update.max_version_level = info_of(Feature::link).max_level;
    client.call(TheController{}, std::move(request),
                [then = std::move(then)](const Result<UpdateFeaturesResponse>& response) {
                    Status raised = check_link_response(response);
                    if (raised && !response->results.empty()) {
                        raised = check_link_response(
                            Result<UpdateFeaturesResponse::Feature>(response->results.front()));
                    }
                    then(with_context(fmt::format("cannot raise {}", kLinkFeature), raised));
                });
}

void send_link_change(ClusterClient& client, AlterLinkRequest request, bool has_raised_level,
                      std::function<void(Result<LinkChange>)> then) {
    client.call(TheController{}, std::move(request),
                [has_raised_level, then = std::move(then)](Result<AlterLinkResponse> response) {
                    if (const Status accepted = check_link_response(response); !accepted) {
                        then(fail(accepted.error()));
                    } else {
                        then(LinkChange{std::move(response->topics), has_raised_level});
                    }
                });
}

}  // namespace

// The controller checks a creation before it looks at the level, so a refused link raises nothing.
void alter_link(ClusterClient& client, AlterLinkRequest request,
                const std::function<void(Result<LinkChange>)>& then) {
    const auto retry_raised = [&client, request, then](const Status& raised) {
        if (raised) {
            send_link_change(client, request, true, then);
        } else {
            then(fail(raised.error()));
        }
    };
    const auto take = [&client, retry_raised, then](Result<AlterLinkResponse> response) {
        if (response && top_error(*response) == ErrorCode::feature_update_failed) {
            raise_link_level(client, retry_raised);
        } else if (const Status accepted = check_link_response(response); !accepted) {
            then(fail(accepted.error()));
        } else {
            then(LinkChange{std::move(response->topics)});
        }
    };
    check_has_links(client, [&client, request, take, then](const Status& served) {
        if (served) {
            client.call(TheController{}, request, take);
        } else {
            then(fail(served.error()));
        }
    });
}

void describe_links(
    ClusterClient& client, DescribeLinksRequest request,
    const std::function<void(Result<std::vector<DescribeLinksResponse::Link>>)>& then) {
    const auto take = [then](Result<DescribeLinksResponse> response) {
        if (const Status accepted = check_link_response(response); !accepted) {
            then(fail(accepted.error()));
        } else {
            then(std::move(response->links));
        }
    };
    check_has_links(client, [&client, request, take, then](const Status& served) {
        if (served) {
            client.call(TheController{}, request, take);
        } else {
            then(fail(served.error()));
        }
    });
}

}  // namespace millrace::kafka
