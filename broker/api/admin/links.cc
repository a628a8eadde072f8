// Passes the requests about cluster links on to broker/link.
#include "broker/api/call/links.h"

#include "broker/api/call/handlers.h"

namespace millrace::broker::api {

void handle_alter_link(Services& services, kafka::AlterLinkRequest request,
                       Call<kafka::AlterLinkRequest> call) {
    if (services.links == nullptr) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::not_controller)});
        return;
    }
    services.links->alter(std::move(request), call.asker(),
                          [call](kafka::AlterLinkResponse response) { call.respond(response); });
}

void handle_describe_links(Services& services, kafka::DescribeLinksRequest request,
                           Call<kafka::DescribeLinksRequest> call) {
    if (services.links == nullptr) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::not_controller)});
        return;
    }
    services.links->describe(
        request, [call](kafka::DescribeLinksResponse response) { call.respond(response); });
}

void handle_report_mirrors(Services& services, kafka::ReportMirrorsRequest /*request*/,
                           Call<kafka::ReportMirrorsRequest> call) {
    call.respond(services.links == nullptr ? kafka::ReportMirrorsResponse()
                                           : services.links->report());
}

}  // namespace millrace::broker::api
