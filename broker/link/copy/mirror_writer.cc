#include "broker/link/copy/mirror_writer.h"

#include <fmt/format.h>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kRunningWritesMax = 200;

std::unexpected<Error> changed_meanwhile(const std::string& topic) {
    return fail(Errc::conflict, fmt::format("the topic {} has changed meanwhile", topic));
}

Result<controller::ConfigWrite> plan_write(MirrorWriter::Change change, const zk::NodeData& node) {
    controller::ConfigWrite write{.entity = controller::paths::topic_entity(change.topic),
                                  .config = TRY(controller::decode_config(node.data)),
                                  .version = node.stat.version};
    std::optional<std::int64_t> revision;
    if (const auto stored = write.config.extract(std::string(settings::kMirrorSetting))) {
        revision = TRY(mirror::decode_mirror(stored.mapped())).revision;
    }
    if (revision != change.revision) {
        return changed_meanwhile(change.topic);
    }
    if (change.next) {
        change.next->revision = std::max(change.next->revision, revision.value_or(0)) + 1;
        write.config.emplace(settings::kMirrorSetting, encode(*change.next));
    }
    return write;
}

}  // namespace

void MirrorWriter::write(Change change, Done then) {
    x_topics.insert(change.topic);
    x_waiting.push_back(std::make_shared<Write>(std::move(change), std::move(then)));
    start_next();
}

void MirrorWriter::start_next() {
    while (!x_waiting.empty() && (x_running < kRunningWritesMax || x_store.client() == nullptr)) {
        const std::shared_ptr<Write> write = std::move(x_waiting.front());
        x_waiting.pop_front();
        if (x_store.client() == nullptr) {
            x_topics.erase(x_topics.find(write->change.topic));
            write->then(coordinator_failure(zk::ErrorCode::session_expired));
            continue;
        }
        ++x_running;
        x_store.client()->get_data(
            controller::paths::config(controller::paths::topic_entity(write->change.topic)), {},
            x_life.guard(
                [this, write](const zk::Answer<zk::NodeData>& read) { replace(write, read); }));
    }
}

void MirrorWriter::replace(const std::shared_ptr<Write>& write,
                           const zk::Answer<zk::NodeData>& read) {
    if (!read.ok() || x_store.client() == nullptr) {
        finish(write, read.error == zk::ErrorCode::no_node ? changed_meanwhile(write->change.topic)
                                                           : coordinator_failure(read.error));
        return;
    }
    const auto planned = plan_write(write->change, read.value);
    if (!planned) {
        finish(write, fail(planned.error()));
        return;
    }
    x_store.client()->multi(
        controller::config_ops(*planned),
        x_life.guard([this, write](const zk::Answer<zk::MultiResults>& written) {
            finish(write, written.ok() ? Status() : coordinator_failure(written.error));
        }));
}

void MirrorWriter::finish(const std::shared_ptr<Write>& write, const Status& status) {
    x_cluster.refresh_config(controller::paths::topic_entity(write->change.topic),
                             x_life.guard([this, write, status] {
                                 --x_running;
                                 x_topics.erase(x_topics.find(write->change.topic));
                                 write->then(status);
                                 start_next();
                             }));
}

}  // namespace millrace::broker::link
