// Fetches the references of a schema, and parses it on a thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/runtime/life.h"
#include "lib/runtime/worker_threads.h"
#include "registry/client/registry_client.h"
#include "registry/records/decoding.h"
#include "registry/state/content.h"

namespace millrace::registry {

// What a registry says about a schema. Only the content is in every answer.
struct SchemaAnswer {
    Content content;
    std::string subject;
    std::int32_t id = 0;
    std::string guid;
};

// Passes on the error of a request. Errors: invalid_argument (the server is no registry).
Result<SchemaAnswer> read_schema_answer(const Result<std::string>& body);

// Refuses rules for writers, without which a field that is to be encrypted would be in the clear.
Status check_rules(std::string_view rule_set);

// Targets for RegistryClient.
std::string id_target(const SchemaId& id, std::string_view subject);
std::string subject_target(std::string_view subject);

struct LoadedSchema {
    RecordSchema schema;
    std::size_t text_bytes = 0;  // with those of the references
};

inline constexpr std::size_t kLoadsMax = 64;

// The client outlives it. Callers have at most kLoadsMax loads under way.
class SchemaLoader {
 public:
    using Callback = std::function<void(Result<LoadedSchema>)>;

    SchemaLoader(runtime::Loop& loop, RegistryClient& client) : x_loop(loop), x_client(client) {}

    // References are sought in the context of the subject, unless they name their own.
    void load(Content content, std::string_view subject, Callback then);

 private:
    struct Load;
    using LoadPtr = std::shared_ptr<Load>;

    void advance(const LoadPtr& load);
    void fetch(const LoadPtr& load, const Reference& reference);
    void parse(const LoadPtr& load);

    runtime::Loop& x_loop;
    RegistryClient& x_client;
    runtime::Life x_life;
    runtime::WorkerThreads x_parser{1, kLoadsMax};
};

}  // namespace millrace::registry
