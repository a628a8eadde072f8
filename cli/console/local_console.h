// The console of a cluster that this process has started. It listens on loopback, with a token.
#pragma once

#include <memory>
#include <string>

#include "cli/frame/event_runner.h"
#include "cli/frame/options.h"

namespace millrace::console {
class Console;
}

namespace millrace::cli {

inline constexpr Option kConsolePortOption{"console-port", "number",
                                           "The port of the web console; default any free port."};
inline constexpr Option kAllowChangesOption{
    "allow-changes", "",
    "Let the web console send records, create topics, change settings, reset offsets, and delete topics, groups and offsets."};

// "localhost" would do too, but another user could listen on the same port of its other address.
inline constexpr std::string_view kConsoleHost = "127.0.0.1";

std::string make_console_token();
// The tools log only errors. This adds the console's lines about changes and refused logins.
void enable_console_log();
// Names the program that has the port, and the option to change.
Error port_in_use(std::uint16_t port, std::string_view option);
// Errors: those of Console::listen, and port_in_use.
Result<runtime::Endpoint> listen_for_browsers(console::Console& server, const runtime::Endpoint& at,
                                              std::string_view port_option);

class LocalConsole {
 public:
    struct Plan {
        std::uint16_t port = 0;
        bool allows_changes = false;

        // Reads kConsolePortOption and kAllowChangesOption. Errors: invalid_argument.
        static Result<Plan> of(const Options& options);
    };
    struct Cluster {
        std::string bootstrap;
        std::string zookeeper;       // may be empty
        std::string kubernetes_api;  // a URL; empty if no operator runs the cluster
        std::string namespace_name;
        std::string name;
        std::string registry;  // what LocalRegistry::start has returned
    };

    LocalConsole();
    ~LocalConsole();

    // Serves while the runner turns. Returns the address for a browser, or why there is none.
    std::string start(EventRunner& runner, const Plan& plan, const Cluster& cluster);

 private:
    Result<std::string> listen(EventRunner& runner, const Plan& plan, const Cluster& cluster);

    std::unique_ptr<console::Console> x_server;
};

}  // namespace millrace::cli
