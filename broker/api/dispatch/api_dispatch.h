// From a request frame to its handler. The list of served APIs and the ApiVersions answer come from one table.
#pragma once

#include <memory>

#include "broker/api/call/exchange.h"
#include "broker/api/call/services.h"
#include "lib/kafka/api_table.h"

namespace millrace::broker::api {

// Whether ApiVersions names the API in a cluster with these levels.
bool is_listed(const kafka::ApiInfo& api, const kafka::FeatureLevels& levels);

// Decodes the body and runs the handler, which answers through the exchange now or later. An API that is not served, a version
// out of range and a malformed body are refused (the connection closes, as Kafka does); ApiVersions of an unknown version is
// answered in version 0.
void dispatch(Services& services, std::shared_ptr<Exchange> exchange, wire::Reader body);

}  // namespace millrace::broker::api
