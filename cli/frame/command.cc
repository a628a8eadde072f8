#include "cli/frame/command.h"

#include "cli/frame/profiles.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

// The release whose tools and protocol these commands follow.
constexpr std::string_view kKafkaRelease = "3.9.0";

Status take_format(const Usage& usage, Options& options) {
    if (find_by(usage.options, "format", &Option::name) != nullptr) {
        return {};  // the command has its own
    }
    const std::string format = options.text_or("format", "text");
    if (format == "json") {
        options.set("json");
    } else if (format != "text") {
        return fail(Errc::invalid_argument, "--format takes text or json, not " + format);
    }
    return {};
}

Status take_cluster(const Usage& usage, Options& options) {
    if (usage.without_cluster == "*" || !(usage.is_everyday || usage.takes_profile)) {
        return {};
    }
    for (const std::string& other : words_of(usage.without_cluster, ",")) {
        if (options.has(other) && !options.has("bootstrap-server")) {
            return options.has("profile")
                       ? fail(Errc::invalid_argument, "--profile cannot be used with --" + other)
                       : Status();
        }
    }
    TRY(resolve_cluster(usage, options));
    // Any of these commands may delete something, and their own output names no cluster.
    if (!usage.is_everyday && !options.cluster_origin().empty()) {
        fmt::print(stderr, "Cluster: {}\n", cluster_name(options));
    }
    return {};
}

}  // namespace

std::expected<Options, int> read_options(Usage usage, const Invocation& invocation) {
    if (invocation.is_short && !usage.is_everyday) {
        usage.takes_profile = find_by(usage.options, "bootstrap-server", &Option::name) != nullptr;
        usage.without_cluster = invocation.without_cluster;
    }
    if (invocation.take_usage) {
        invocation.take_usage(usage);
        return std::unexpected<int>(exit_ok);
    }
    Result<Options> options = Options::parse(usage, invocation.words);
    if (!options) {
        const int code = usage_error(invocation, options.error().message);
        return std::unexpected(options.error().code == Errc::unsupported ? code : usage.misuse);
    }
    if (options->has("help")) {
        fmt::print("{}", help_text(usage));
        return std::unexpected<int>(exit_ok);
    }
    if (options->has("version")) {
        fmt::print("{} (millrace {}, {})\n", kKafkaRelease, runtime::version(),
                   runtime::revision());
        return std::unexpected<int>(exit_ok);
    }
    if (const Status taken = take_format(usage, *options); !taken) {
        return std::unexpected(usage_error(invocation, taken.error().message));
    }
    if (const Status taken = take_cluster(usage, *options); !taken) {
        return std::unexpected(failure(invocation, taken.error().message));
    }
    return std::move(*options);
}

std::optional<std::string> read_answer() {
    constexpr std::size_t kAnswerMax = 1 << 16;
    std::fflush(stdout);
    std::string line;
    int letter = std::getchar();
    for (; letter != EOF && letter != '\n' && line.size() < kAnswerMax; letter = std::getchar()) {
        line += static_cast<char>(letter);
    }
    if (line.ends_with('\r')) {
        line.pop_back();
    }
    return letter == EOF && line.empty() ? std::nullopt : std::optional(line);
}

int usage_error(const Invocation& invocation, std::string_view message) {
    fmt::print(stderr, "{}\nTry '{} --help'.\n", message, invocation.program);
    return exit_usage;
}

int misuse_error(const Invocation& invocation, std::string_view message) {
    (void)usage_error(invocation, message);
    return exit_failed;
}

int refusal(const Invocation& invocation, const Error& error) {
    return error.code == Errc::unsupported ? usage_error(invocation, error.message)
                                           : misuse_error(invocation, error.message);
}

int failure(const Invocation& invocation, std::string_view message) {
    fmt::print(stderr, "{}: {}\n", invocation.program, message);
    return exit_failed;
}

}  // namespace millrace::cli
