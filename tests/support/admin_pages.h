// The pages of an admin server, without a port.
#pragma once

#include <map>
#include <string>

#include "lib/base/check.h"
#include "lib/http/admin_http.h"

namespace millrace::testing {

class AdminPages : public runtime::AdminHttp {
 public:
    void route(const std::string&, const std::string& path, Handler handler) override {
        x_handlers[path] = std::move(handler);
    }
    void route_long(const std::string&, const std::string& path, LongHandler handler) override {
        x_long_handlers[path] = std::move(handler);
    }
    Status start(const runtime::Endpoint&) override { return {}; }
    runtime::Endpoint local() const override { return {}; }
    void set_progress(std::string) override {}

    // Of a coordinator.
    runtime::AdminResponse get(const std::string& command) {
        const auto handler = x_handlers.find("/commands/*");
        CHECK(handler != x_handlers.end());
        return handler->second({.method = "GET",
                                .path = "/commands/" + command,
                                .query = {},
                                .authorization = {},
                                .peer = {},
                                .body = {}});
    }

    // For a command that may answer in a later turn.
    void ask(const std::string& command, std::shared_ptr<runtime::AdminReply> reply) {
        const auto handler = x_long_handlers.find("/commands/" + command);
        CHECK(handler != x_long_handlers.end());
        handler->second({.method = "GET", .path = handler->first}, std::move(reply));
    }

 private:
    std::map<std::string, LongHandler> x_long_handlers;
    std::map<std::string, Handler> x_handlers;
};

}  // namespace millrace::testing
