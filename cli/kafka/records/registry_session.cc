#include "cli/kafka/records/registry_session.h"

#include <signal.h>

#include <optional>
#include <utility>

namespace millrace::cli {
namespace {

constexpr Duration kRegistryWaitMax = 30s;

// The tool's own loop takes the signal once it turns again.
bool is_signal_pending() {
    sigset_t pending;
    return ::sigpending(&pending) == 0 &&
           (::sigismember(&pending, SIGINT) == 1 || ::sigismember(&pending, SIGTERM) == 1 ||
            ::sigismember(&pending, SIGHUP) == 1);
}

}  // namespace

RegistrySession::RegistrySession(registry::ClientSettings settings)
    : x_client(
          registry::make_registry_client(x_runner.loop(), x_runner.network(), std::move(settings))),
      x_cache(registry::make_schema_cache(x_runner.loop(), *x_client)),
      x_loader(x_runner.loop(), *x_client) {}

template <class T, class Start>
Result<T> RegistrySession::await(Start start) {
    x_runner.loop().run_turn(Duration{});  // reads the clock
    const auto answer = std::make_shared<std::optional<Result<T>>>();
    start([answer](Result<T> value) { answer->emplace(std::move(value)); });
    x_runner.poll_until([&answer] { return answer->has_value() || is_signal_pending(); },
                        kRegistryWaitMax);
    if (!answer->has_value() && is_signal_pending()) {
        return fail(Errc::shutting_down, "a signal has ended the wait for the schema registry");
    }
    if (!answer->has_value()) {
        return fail(Errc::timed_out, "the schema registry " + x_client->settings().shown_urls() +
                                         " has not answered");
    }
    return std::move(**answer);
}

Result<std::string> RegistrySession::get(const std::string& target) {
    return await<std::string>([&](auto then) { x_client->get(target, std::move(then)); });
}

Result<std::string> RegistrySession::post(const std::string& target, const std::string& json) {
    return await<std::string>([&](auto then) { x_client->post(target, json, std::move(then)); });
}

Result<registry::RecordSchema> RegistrySession::schema_of(const registry::SchemaQuery& query) {
    if (std::exchange(x_has_paused, false)) {
        x_runner.loop().run_turn(Duration{});
    }
    if (auto known = x_cache->find(query)) {
        return std::move(*known);
    }
    return await<registry::RecordSchema>([&](auto then) { x_cache->load(query, std::move(then)); });
}

Result<registry::RecordSchema> RegistrySession::parse(const registry::Content& content,
                                                      std::string_view subject) {
    const auto start = [&](auto then) { x_loader.load(content, subject, std::move(then)); };
    return TRY(await<registry::LoadedSchema>(start)).schema;
}

bool is_unanswered(const Error& error) {
    return registry::is_outage(error) || error.code == Errc::invalid_argument ||
           error.code == Errc::shutting_down;
}

int signal_behind(const Error& error, EventRunner& runner) {
    if (error.code != Errc::shutting_down) {
        return 0;
    }
    runner.loop().run_turn(Duration{});
    return runner.interrupted();
}

}  // namespace millrace::cli
