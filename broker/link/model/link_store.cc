#include "broker/link/model/link_store.h"

#include <fmt/format.h>

#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/log.h"

namespace millrace::broker::link {
namespace {

using controller::paths::kLinks;

// Below the default of jute.maxbuffer.
constexpr std::size_t kZnodeBytesMax = 900'000;

std::string made_path(const std::string& link, MadeKind kind) {
    return fmt::format("{}/{}.{}", kLinks, link, kind == MadeKind::acls ? "acls" : "quotas");
}

Status check_size(const Bytes& data, std::string_view what) {
    if (data.size() > kZnodeBytesMax) {
        return fail(Errc::too_large, fmt::format("{} would take {} bytes, and a znode holds {}",
                                                 what, data.size(), kZnodeBytesMax));
    }
    return {};
}

}  // namespace

std::unexpected<Error> coordinator_failure(zk::ErrorCode error) {
    return fail(Errc::busy, server::describe(error));
}

void LinkStore::attach(zk::Client& client, server::CoordinatorReads& reads) {
    x_client = &client;
    x_reads = &reads;
    watch();
}

void LinkStore::detach() {
    x_client = nullptr;
    x_reads = nullptr;
    x_status = fail(Errc::busy, std::string(server::kNoSession));
}

// Only exists() leaves a watch on a znode that has yet to be created.
void LinkStore::watch() {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->exists(std::string(kLinks), x_life.guard([this] { watch(); }), [](const auto&) {});
    x_reads->get_data(
        std::string(kLinks), {},
        x_life.guard([this](const zk::Answer<zk::NodeData>& answer) { take(answer); }));
}

void LinkStore::take(const zk::Answer<zk::NodeData>& answer) {
    if (x_client == nullptr) {
        return;
    }
    x_is_used |= answer.ok();
    Result<LinkRecords> links = answer.ok() ? decode_links(answer.value.data) : LinkRecords();
    if (links) {
        x_links = std::move(*links);
        x_status = {};
    } else {
        x_status = fail(Errc::malformed, fmt::format("the znode {} cannot be read: {}", kLinks,
                                                     links.error().message));
        log_error("link", "{}; the links stay as they are", x_status.error().message);
    }
    x_on_change();
}

void LinkStore::change(const std::function<Status(LinkRecords&)>& edit, const Done& then) {
    if (x_client == nullptr) {
        then(coordinator_failure(zk::ErrorCode::session_expired));
        return;
    }
    x_client->get_data(
        kLinks, {}, x_life.guard([this, edit, then](const zk::Answer<zk::NodeData>& answer) {
            if (x_client == nullptr || (!answer.ok() && answer.error != zk::ErrorCode::no_node)) {
                then(coordinator_failure(answer.error));
            } else {
                write(answer, edit, then);
            }
        }));
}

void LinkStore::write(const zk::Answer<zk::NodeData>& read,
                      const std::function<Status(LinkRecords&)>& edit, const Done& then) {
    const auto edited = [&]() -> Result<Bytes> {
        LinkRecords links = TRY(read.ok() ? decode_links(read.value.data) : LinkRecords());
        TRY(edit(links));
        Bytes data = encode(links);
        TRY(check_size(data, "the settings of all links"));
        return data;
    }();
    if (!edited) {
        then(fail(edited.error()));
        return;
    }
    const auto version = read.ok() ? std::optional(read.value.stat.version) : std::nullopt;
    x_client->multi({controller::put_op(kLinks, *edited, version)},
                    x_life.guard([this, edit, then](const zk::Answer<zk::MultiResults>& written) {
                        if (written.error == zk::ErrorCode::bad_version ||
                            written.error == zk::ErrorCode::node_exists) {
                            change(edit, then);
                        } else if (!written.ok() || x_client == nullptr) {
                            then(coordinator_failure(written.error));
                        } else {
                            x_client->get_data(
                                kLinks, {},
                                x_life.guard([this, then](const zk::Answer<zk::NodeData>& answer) {
                                    if (answer.ok()) {
                                        take(answer);
                                    }
                                    then({});
                                }));
                        }
                    }));
}

void LinkStore::read_made(const std::string& link, MadeKind kind,
                          const std::function<void(const Result<Made>&)>& then) {
    if (x_client == nullptr) {
        then(coordinator_failure(zk::ErrorCode::session_expired));
        return;
    }
    x_client->get_data(made_path(link, kind), {}, [then](const zk::Answer<zk::NodeData>& answer) {
        then(answer.ok()                              ? decode_made(answer.value.data)
             : answer.error == zk::ErrorCode::no_node ? Result<Made>()
                                                      : coordinator_failure(answer.error));
    });
}

void LinkStore::write_made(const std::string& link, MadeKind kind, const Made& made,
                           const Done& then) {
    const std::string path = made_path(link, kind);
    const Bytes data = encode(made);
    if (const Status fits = check_size(data, "the list of what the link has made");
        !fits || x_client == nullptr) {
        then(fits ? coordinator_failure(zk::ErrorCode::session_expired) : fits);
        return;
    }
    const auto finish = [then](const auto& answer) {
        then(answer.ok() ? Status() : coordinator_failure(answer.error));
    };
    if (made.empty()) {
        x_client->remove(path, zk::kAnyVersion, [then, finish](const auto& answer) {
            answer.error == zk::ErrorCode::no_node ? then({}) : finish(answer);
        });
        return;
    }
    x_client->set_data(path, data, zk::kAnyVersion,
                       x_life.guard([this, path, data, finish](const zk::Answer<zk::Stat>& answer) {
                           if (answer.error == zk::ErrorCode::no_node && x_client != nullptr) {
                               x_client->create(path, data, zk::open_acl(),
                                                zk::CreateMode::persistent, finish);
                           } else {
                               finish(answer);
                           }
                       }));
}

}  // namespace millrace::broker::link
