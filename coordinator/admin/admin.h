// The calls of ZooKeeper's AdminServer below /commands, as JSON.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "lib/http/admin_http.h"

namespace millrace::coordinator::server {

class Node;

// The form of every answer; `body` has "command" and "error".
runtime::AdminResponse json_response(int status, const nlohmann::ordered_json& body);

// Before the server is started. The node must outlive it.
void add_admin_routes(Node& node, runtime::AdminHttp& http);

}  // namespace millrace::coordinator::server
