// zkCli.sh: one command from the command line, or a shell.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>

#include "cli/frame/command.h"
#include "cli/frame/line_input.h"
#include "cli/zk/connection/stat_block.h"
#include "cli/zk/connection/zk_requests.h"
#include "cli/zk/connection/zoo_settings.h"
#include "cli/zk/shell/terminal.h"
#include "cli/zk/shell/zk_commands.h"
#include "lib/base/java_values.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/version.h"
#include "lib/zk/path.h"

namespace millrace::cli {
namespace {

constexpr int kUnknownCommand = 127;
constexpr std::size_t kHistoryShown = 11;
constexpr std::size_t kLinesWaitingMax = 1024;
constexpr std::int64_t kSessionTimeoutMillis = 30'000;
constexpr std::int64_t kSessionTimeoutMillisMax = 2'147'483'647;

constexpr std::array kZkCliOptions{
    Option{"server", "host:port,...[/chroot]",
           "The servers to connect to; default localhost:2181."},
    Option{"timeout", "ms", "Session timeout; default 30000."},
    Option{"r", "", "Allow connections to a read-only server that has lost its quorum."},
    Option{"client-configuration", "file",
           "A file with ZooKeeper client properties for TLS and SASL."},
    Option{"zk-tls-config-file", "file",
           "A file with zookeeper.ssl.* settings, as in server.properties."},
    Option{"waitforconnection", "", "No effect: the shell always waits for the connection."},
};
constexpr Usage kZkCliUsage{
    .program = "zkCli.sh",
    .summary = "Opens a ZooKeeper shell, or runs a single command and exits.",
    .options = kZkCliOptions,
    .operands = "[command ...]",
    .examples =
        "  zkCli.sh -server localhost:2181\n  zkCli.sh -server localhost:2181 get /brokers\n",
};

// Commands of the shell itself, beside those that ask a server.
constexpr std::array kShellCommands{
    ZkCommand{"close", ""},   ZkCommand{"connect", "host:port"},
    ZkCommand{"history", ""}, ZkCommand{"printwatches", "on|off"},
    ZkCommand{"quit", ""},    ZkCommand{"redo", "cmdno"},
    ZkCommand{"version", ""},
};

std::span<const ZkCommand> zk_commands() {
    static const std::vector<ZkCommand> all = [] {
        std::vector<ZkCommand> commands(kShellCommands.begin(), kShellCommands.end());
        for (const auto part : {node_commands(), quota_commands(), server_commands()}) {
            commands.insert(commands.end(), part.begin(), part.end());
        }
        return commands;
    }();
    return all;
}

// What is printed for a wrong call.
std::string usage_of(const ZkCommand& command) {
    std::string out = fmt::format("{} {}", command.name, command.arguments);
    if (!command.shows_options) {
        return out;
    }
    std::size_t widest = 0;
    const auto left = [](const ZkOption& option) {
        return fmt::format(" -{}{}", option.name, option.takes_value ? " <arg>" : "");
    };
    for (const ZkOption& option : command.options.rows) {
        widest = std::max(widest, left(option).size());
    }
    for (const ZkOption& option : command.options.rows) {
        out += fmt::format("\n{:<{}}   {}", left(option), widest, option.doc);
    }
    return out + '\n';
}

// Prints the error, if there is one, and returns the exit code.
int report(const Status& done) {
    if (!done) {
        fmt::print(stderr, "{}\n", done.error().message);
    }
    return done ? exit_ok : exit_failed;
}

void print_help() {
    std::vector<std::string> rows;
    for (const ZkCommand& command : zk_commands()) {
        rows.push_back(fmt::format("\t{} {}", command.name, command.arguments));
    }
    std::ranges::sort(rows);
    fmt::print(stderr,
               "ZooKeeper -server host:port -client-configuration properties-file cmd args\n{}\n",
               fmt::join(rows, "\n"));
}

class Shell {
 public:
    explicit Shell(ZkTarget target) : x_target(std::move(target)), x_session(x_runner) {}

    int run_one(const std::vector<std::string>& words) {
        print_flushed("Connecting to {}\n", x_target.servers);
        // What the shell answers itself needs no server.
        const auto found = std::ranges::find(zk_commands(), words.front(), &ZkCommand::name);
        if (found != zk_commands().end() && found->run != nullptr && connect() != exit_ok) {
            return exit_failed;
        }
        const int code = execute(words);
        x_session.close();
        return code;
    }

    int run_lines() {
        // The third line of Java's shell says whether it can edit lines.
        const bool edits = Terminal::is_there();
        print_flushed("Connecting to {}\nWelcome to ZooKeeper!\nJLine support is {}\n",
                      x_target.servers, edits ? "enabled" : "disabled");
        connect();
        if (edits) {
            Terminal terminal(x_runner);
            run_each([&] {
                return terminal.read_line(LineEditor(
                    prompt(), x_history, [this](std::string_view text) { return complete(text); }));
            });
        } else {
            run_piped();
        }
        x_session.close();
        return x_code;
    }

 private:
    // Until there is no further line.
    void run_each(const std::function<std::optional<std::string>()>& next) {
        while (!x_quit) {
            const std::optional<std::string> line = next();
            if (!line) {
                return;
            }
            const std::vector<std::string> words = split_shell_line(*line);
            if (!words.empty()) {
                x_history.push_back(*line);
                x_code = execute(words);
            }
        }
    }

    void run_piped() {
        LineInput input(x_runner.loop());
        std::deque<std::string> lines;
        input.start(
            [&](std::string_view line) {
                lines.emplace_back(line);
                if (lines.size() >= kLinesWaitingMax) {
                    input.pause();
                }
            },
            [](const Status&) {});
        run_each([&]() -> std::optional<std::string> {
            if (::isatty(STDIN_FILENO) == 1) {
                print_flushed("{}", prompt());
            }
            x_runner.run_until([&] { return !lines.empty() || input.ended(); });
            if (lines.empty()) {
                return std::nullopt;
            }
            std::string line = std::move(lines.front());
            lines.pop_front();
            input.resume();
            return line;
        });
    }

    // Names of commands, and paths of nodes as far as they are typed.
    std::vector<std::string> complete(std::string_view text) {
        const std::string_view word = text.substr(text.rfind(' ') + 1);
        std::vector<std::string> found;
        if (!word.starts_with('/')) {
            for (const ZkCommand& command : zk_commands()) {
                found.emplace_back(command.name);
            }
        } else if (x_session.open() && x_session.state().starts_with("CONNECTED")) {
            const std::string parent(word.substr(0, std::max<std::size_t>(1, word.rfind('/'))));
            for (const std::string& name : children_of(x_session, parent).value.names) {
                found.push_back(zk::join_path(parent, name));
            }
        }
        std::erase_if(found, [word](const std::string& name) { return !name.starts_with(word); });
        std::ranges::sort(found);
        return found;
    }

    int connect() {
        x_closed = false;
        return report(x_session.connect(x_target));
    }

    std::string prompt() const {
        return fmt::format("[zk: {}({}) {}] ", x_target.servers, x_session.state(),
                           x_history.size());
    }

    // Whether there is a session, or one is still sought.
    bool alive() const { return !x_closed && !(x_session.open() && x_session.state() == "CLOSED"); }

    int execute(const std::vector<std::string>& words) {
        const std::string& name = words.front();
        const auto commands = zk_commands();
        const auto found = std::ranges::find(commands, name, &ZkCommand::name);
        int code = exit_ok;
        if (found == commands.end()) {
            code = unknown(name);
        } else if (found->run == nullptr && name != "close" && name != "version") {
            code = run_own(words);
            // Java's shell says so behind these commands too.
            if (!alive() && code == exit_ok && !x_quit) {
                fmt::print("Not connected\n");
            }
        } else if (!alive()) {
            fmt::print("Not connected\n");
        } else {
            code = found->run == nullptr
                       ? run_own(words)
                       : report(try_command(*found, {words.begin() + 1, words.end()}));
        }
        std::fflush(stdout);
        return code;
    }

    Status try_command(const ZkCommand& command, std::vector<std::string> words) {
        auto arguments = TRY(ZkArguments::parse(command.options, words));
        if (arguments.operands().size() < command.operands_min) {
            return fail(Errc::invalid_argument, usage_of(command));
        }
        if (arguments.operands().size() > 1 && !command.old_form.empty()) {
            fmt::print(stderr, "'{}' has been deprecated. Please use '{}' instead.\n",
                       command.old_form, command.new_form);
            if (command.old_form.ends_with("[watch]")) {
                words[1] = "-w";
                arguments = TRY(ZkArguments::parse(command.options, words));
            }
        }
        return command.run(x_session, arguments);
    }

    void close() {
        x_closed = true;
        x_session.close();
        if (x_session.prints_watches()) {
            fmt::print("{}", watched_event("Closed", "None", "null", -1));
        }
    }

    int run_own(const std::vector<std::string>& words) {
        const std::string& name = words.front();
        if (name == "quit" || name == "close") {
            close();
            x_quit = name == "quit";
            return x_quit ? x_code : exit_ok;
        }
        if (name == "connect") {
            if (x_session.open()) {
                close();
            }
            x_target.servers = words.size() > 1 ? half_width(words[1]) : x_target.servers;
            return connect();
        }
        if (name == "version" && words.size() > 1) {
            fmt::print(stderr, "version \n");
            return exit_failed;
        }
        if (name == "version") {
            fmt::print("ZooKeeper CLI version: 3.9.0 (millrace {}, {})\n", runtime::version(),
                       runtime::revision());
        } else if (name == "history") {
            print_history();
        } else if (name == "printwatches") {
            set_watches(words);
        } else if (name == "redo" && words.size() > 1) {
            return redo(words[1]);
        }
        return exit_ok;
    }

    static int unknown(const std::string& name) {
        print_help();
        if (name != "help") {
            fmt::print(stderr, "Command not found: Command not found {}\n", name);
        }
        return kUnknownCommand;
    }

    void print_history() const {
        const std::size_t first =
            x_history.size() > kHistoryShown ? x_history.size() - kHistoryShown : 0;
        for (std::size_t i = first; i < x_history.size(); ++i) {
            fmt::print("{} - {}\n", i, x_history[i]);
        }
    }

    void set_watches(const std::vector<std::string>& words) {
        if (words.size() > 1) {
            x_session.print_watches(words[1] == "on");
        } else {
            fmt::print("printwatches is {}\n", x_session.prints_watches() ? "on" : "off");
        }
    }

    int redo(const std::string& text) {
        const auto number = java::decode_int32(text);
        if (!number) {
            fmt::print(stderr, "For input string: \"{}\"\n", text);
            return exit_failed;
        }
        // The redo itself is the last entry.
        if (*number < 0 || *number + 1 >= std::ssize(x_history)) {
            fmt::print(stderr, "Command index out of range\n");
            return exit_failed;
        }
        const std::string line = x_history[static_cast<std::size_t>(*number)];
        const std::vector<std::string> again = split_shell_line(line);
        if (again.front() == "redo") {
            fmt::print(stderr, "No redoing redos\n");
            return exit_failed;
        }
        x_history.back() = line;
        return execute(again);
    }

    ZkTarget x_target;
    EventRunner x_runner;
    ZkSession x_session;
    std::vector<std::string> x_history;
    int x_code = exit_ok;  // of the last command
    bool x_closed = false;
    bool x_quit = false;
};

// Options end where the command begins: its own dashes are not ours.
std::size_t command_start(const std::vector<std::string>& words) {
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string& word = words[i];
        const bool dashed = word.starts_with('-') || word.starts_with("\xe2\x80") ||
                            word.starts_with("\xe2\x88\x92") || word.starts_with("\xef\xbc\x8d");
        if (!dashed) {
            return i;
        }
        const bool takes_value = word.ends_with("server") || word.ends_with("timeout") ||
                                 word.ends_with("client-configuration") ||
                                 word.ends_with("zk-tls-config-file");
        i += takes_value ? 1 : 0;
    }
    return words.size();
}

Result<int> run_shell(const Invocation& invocation, ZkSecurity security) {
    const std::size_t start = command_start(invocation.words);
    Invocation own = invocation;
    own.words.resize(std::min(start, own.words.size()));
    const auto options = read_options(kZkCliUsage, own);
    if (!options) {
        return options.error();
    }
    const auto timeout = options->number("timeout", 1, kSessionTimeoutMillisMax);
    if (!timeout) {
        return usage_error(invocation, timeout.error().message);
    }
    if (const auto file = options->text("client-configuration")) {
        TRY(security.add_zookeeper_file(*file));
    }
    if (const auto file = options->text("zk-tls-config-file")) {
        TRY(security.add_kafka_file(*file));
    }
    // JVMFLAGS is also the server's, whose JAAS file the user of a shell often may not read.
    if (const auto jaas =
            sasl::load_jaas_file(*runtime::make_posix_file_system(), security.jvm_flags);
        !jaas) {
        fmt::print(stderr, "Warning: {}; going on without a SASL login\n", jaas.error().message);
        security.properties["sasl.client"] = "false";
    }
    Shell shell(
        {.servers = half_width(options->text_or("server", "localhost:2181")),
         .session_timeout = std::chrono::milliseconds(timeout->value_or(kSessionTimeoutMillis)),
         .may_be_read_only = options->has("r"),
         .security = std::move(security)});
    const std::vector<std::string> command(
        invocation.words.begin() + static_cast<std::ptrdiff_t>(start), invocation.words.end());
    return command.empty() ? shell.run_lines() : shell.run_one(command);
}

}  // namespace

Result<int> zk_shell(const Invocation& invocation) {
    TRY(read_environment_files(invocation.bin_directory));
    return run_shell(invocation, ZkSecurity::of_zookeeper_script());
}

Result<int> zookeeper_shell(const Invocation& invocation) {
    if (invocation.words.empty()) {
        fmt::print("USAGE: {} zookeeper_host:port[/path] [-zk-tls-config-file file] [args...]\n",
                   invocation.program);
        return exit_failed;
    }
    Invocation own = invocation;
    if (!own.words.front().starts_with('-')) {
        own.words.insert(own.words.begin(), "-server");
    }
    return run_shell(own, ZkSecurity::of_kafka_script());
}

}  // namespace millrace::cli
