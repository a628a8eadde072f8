#include "cli/kafka/records/load_tools.h"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>

#include "cli/frame/input_file.h"
#include "lib/base/collections.h"
#include "lib/base/properties.h"

namespace millrace::cli {

int run_tool(const Usage& usage, const Invocation& invocation,
             const std::function<Result<int>(const Options&)>& tool) {
    const auto options = read_options(usage, invocation);
    if (!options) {
        return options.error();
    }
    const Result<int> code = tool(*options);
    return code ? *code : refusal(invocation, code.error());
}

Status set_properties(const std::optional<std::string>& file, const std::vector<std::string>& pairs,
                      const std::function<Status(std::string_view, std::string_view)>& set) {
    std::vector<Property> entries;
    if (file) {
        entries = TRY(parse_input_file(*file, parse_properties));
    }
    for (const std::string& pair : pairs) {
        const auto [key, value] = split_pair(pair);
        entries.push_back({.key = key, .value = value});
    }
    for (const Property& entry : entries) {
        if (Status done = set(entry.key, entry.value); !done) {
            if (done.error().code != Errc::not_found) {
                return done;
            }
            fmt::print(stderr, "WARNING: {}\n", done.error().message);
        }
    }
    return {};
}

void set_by_options(PropertySources& sources, const Options& options, OptionProperties names) {
    for (const auto& [option, key] : names) {
        if (const auto value = options.text(option)) {
            std::erase_if(sources.pairs, [&key](const std::string& pair) {
                return split_pair(pair).first == key;
            });
            sources.pairs.push_back(fmt::format("{}={}", key, *value));
        }
    }
}

Result<std::set<std::string>> named_topics(const Options& options) {
    auto topics = to_set<std::string>(options.operands());
    topics.merge(to_set<std::string>(options.all("topic")));
    if (topics.empty()) {
        return fail(Errc::invalid_argument, "name a topic; 'millrace topics list' shows them");
    }
    return topics;
}

Status require_options(const Options& options, std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) {
        if (!options.has(name)) {
            return fail(Errc::invalid_argument,
                        fmt::format("Missing required argument \"[{}]\"", name));
        }
    }
    return {};
}

Result<std::string> bootstrap_option(const Options& options) {
    if (!options.has("broker-list")) {
        TRY(require_options(options, {"bootstrap-server"}));
    }
    return options.text_or("bootstrap-server", options.text_or("broker-list", ""));
}

void print_now(std::string_view text) {
    fmt::print("{}", text);
    std::fflush(stdout);
}

void exit_at_signals() {
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        const auto before =
            std::signal(number, [](int taken) { ::_exit(exit_of_signals + taken); });
        if (number == SIGHUP && before == SIG_IGN) {
            std::signal(number, SIG_IGN);  // nohup
        }
    }
}

int exit_code_of(const Invocation& invocation, const Status& end, int signal) {
    if (signal != 0) {
        return exit_of_signals + signal;
    }
    return end ? exit_ok : failure(invocation, end.error().message);
}

}  // namespace millrace::cli
