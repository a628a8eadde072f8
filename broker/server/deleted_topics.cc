#include "broker/server/deleted_topics.h"

#include "broker/metadata/zk_paths.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace {

constexpr Duration kSyncRetry = 500ms;

}  // namespace

void DeletedTopics::check() {
    if (x_session.reads() == nullptr) {
        return;  // the next session brings another broker epoch
    }
    // Only topics that are older than the read can be missing from it.
    std::map<std::string, kafka::Uuid> missing;
    for (const auto& [name, topic] : x_metadata.topics()) {
        missing.emplace(name, topic.id);
    }
    const auto drop = [this, missing](const zk::Answer<zk::NodeChildren>& answer) mutable {
        for (const std::string& name : answer.value.names) {
            missing.erase(name);
        }
        std::map<std::string, kafka::Uuid> dropped;
        for (const auto& [name, id] : missing) {
            if (answer.ok() && x_metadata.forget(name, id)) {
                log_info("broker", "topic {} was deleted while this broker received no metadata",
                         name);
                dropped.emplace(name, id);
            }
        }
        if (!dropped.empty()) {
            x_on_dropped(dropped);
        }
    };
    // The coordinator of this session may be behind the controller's.
    x_session.client().sync(
        controller::paths::kTopics, [this, drop](const zk::Answer<zk::Nothing>& synced) {
            if (synced.ok() && x_session.reads() != nullptr) {
                x_session.reads()->get_children(std::string(controller::paths::kTopics), {}, drop);
            } else if (synced.error != zk::ErrorCode::session_expired) {
                x_loop.run_after(kSyncRetry, x_life.guard([this] {
                    if (!x_stopping) {
                        check();
                    }
                }));
            }
        });
}

}  // namespace millrace::broker::server
