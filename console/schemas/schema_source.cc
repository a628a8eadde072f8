#include "console/schemas/schema_source.h"

#include <utility>

namespace millrace::console {
namespace {

Result<registry::RecordSchema> overdue_schema() {
    return fail(Errc::timed_out, "the registry has not answered yet");
}

}  // namespace

SchemaSource::SchemaSource(runtime::Loop& loop, runtime::Network& network,
                           registry::ClientSettings settings)
    : x_loop(loop),
      x_client(registry::make_registry_client(loop, network, std::move(settings))),
      x_cache(registry::make_schema_cache(loop, *x_client)) {}

std::optional<Result<registry::RecordSchema>> SchemaSource::find(
    const registry::SchemaQuery& query) {
    const auto asked = x_asked_at.find(query);
    if (asked != x_asked_at.end() && x_loop.now() - asked->second >= kPatience) {
        return overdue_schema();
    }
    return x_cache->find(query);
}

void SchemaSource::load(const registry::SchemaQuery& query, registry::SchemaCache::Callback then) {
    const Instant asked_at = x_asked_at.emplace(query, x_loop.now()).first->second;
    const auto once = [waiting = std::make_shared<registry::SchemaCache::Callback>(
                           std::move(then))](Result<registry::RecordSchema> schema) {
        if (*waiting) {
            std::exchange(*waiting, nullptr)(std::move(schema));
        }
    };
    const auto timer = x_loop.run_after(std::max(kPatience - (x_loop.now() - asked_at), Duration()),
                                        x_life.guard([once] { once(overdue_schema()); }));
    x_cache->load(query, [this, query, timer, once](Result<registry::RecordSchema> schema) {
        x_loop.cancel(timer);
        x_asked_at.erase(query);
        once(std::move(schema));
    });
}

}  // namespace millrace::console
