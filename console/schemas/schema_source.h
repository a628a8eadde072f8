// The schemas that scans of records need. A scan waits for the registry only briefly.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "lib/runtime/life.h"
#include "registry/client/schema_cache.h"

namespace millrace::console {

class SchemaSource {
 public:
    static constexpr Duration kPatience = 2s;

    SchemaSource(runtime::Loop& loop, runtime::Network& network, registry::ClientSettings settings);

    // Returns nothing if `load` must be called. A schema whose request is overdue is an error.
    std::optional<Result<registry::RecordSchema>> find(const registry::SchemaQuery& query);
    // Calls `then` once, after kPatience at the latest. A late schema still enters the cache.
    void load(const registry::SchemaQuery& query, registry::SchemaCache::Callback then);

 private:
    runtime::Loop& x_loop;
    std::unique_ptr<registry::RegistryClient> x_client;
    std::unique_ptr<registry::SchemaCache> x_cache;
    std::map<registry::SchemaQuery, Instant> x_asked_at;
    runtime::Life x_life;
};

}  // namespace millrace::console
