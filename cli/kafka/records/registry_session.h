// The requests of a console tool to a schema registry. Each call waits, on a loop of its own.
#pragma once

#include <memory>
#include <string>

#include "cli/frame/event_runner.h"
#include "registry/client/schema_cache.h"
#include "registry/client/schema_loader.h"

namespace millrace::cli {

// Requests start threads, so the tool takes its signals before the first one.
// Errors: those of the client, timed_out after 30 seconds, and shutting_down for a signal.
class RegistrySession {
 public:
    explicit RegistrySession(registry::ClientSettings settings);

    Result<std::string> get(const std::string& target);
    Result<std::string> post(const std::string& target, const std::string& json);
    Result<registry::RecordSchema> schema_of(const registry::SchemaQuery& query);
    Result<registry::RecordSchema> parse(const registry::Content& content,
                                         std::string_view subject);

    // Time may pass before the next call, so the cache has to look at the clock then.
    void note_pause() { x_has_paused = true; }

 private:
    template <class T, class Start>
    Result<T> await(Start start);

    EventRunner x_runner;
    std::unique_ptr<registry::RegistryClient> x_client;
    std::unique_ptr<registry::SchemaCache> x_cache;
    registry::SchemaLoader x_loader;
    bool x_has_paused = false;
};

// Whether a call has failed because of the registry, the login or a signal, and not its schema.
bool is_unanswered(const Error& error);

// The signal that has interrupted a call with this error, or 0. It turns the tool's loop.
int signal_behind(const Error& error, EventRunner& runner);

}  // namespace millrace::cli
