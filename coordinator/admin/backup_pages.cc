#include "coordinator/admin/backup_pages.h"

#include <nlohmann/json.hpp>

#include "coordinator/admin/admin.h"
#include "coordinator/admin/admin_login.h"
#include "coordinator/server/node.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

using runtime::AdminReply;
using runtime::AdminRequest;
using runtime::AdminResponse;
using Reply = std::shared_ptr<AdminReply>;

// Recovery removes a file of this name that a crash has left.
constexpr std::string_view kUploadName = "snapshot.upload.tmp";
// Of a snapshot that is brought, unless the disk has less.
constexpr std::uint64_t kUploadBytesMax = std::uint64_t{1} << 40;

// One request in each interval.
class RateLimit {
 public:
    explicit RateLimit(Duration interval) : x_interval(interval) {}

    bool allows(Instant now) {
        if (!x_began || now > *x_began + x_interval) {
            x_began = now;
            x_used = false;
        }
        return !std::exchange(x_used, true);
    }

 private:
    Duration x_interval;
    std::optional<Instant> x_began;
    bool x_used = false;
};

struct BackupCommand {
    std::string_view name;
    bool enabled = true;
    std::string_view switch_key;
    RateLimit limit;
    std::uint64_t& limited;
    bool of_leader = false;  // in an ensemble
};

// Nothing: it may go on. The order of the checks is Java's, whose members are restored one by one.
std::optional<AdminResponse> refuse(Node& node, BackupCommand& command,
                                    const AdminRequest& request) {
    // ZooKeeper answers 200, with which curl --fail would save the message as a backup.
    if (!node.serving()) {
        return refusal(503, command.name,
                       "This ZooKeeper instance is not currently serving requests");
    }
    if (auto stranger = refuse_stranger(node, command.name, request)) {
        return stranger;
    }
    if (!command.enabled) {
        return refusal(503, command.name, fmt::format("{}=false", command.switch_key));
    }
    if (!node.options().zxid_in_snapshots) {
        return refusal(500, command.name,
                       "serializeLastProcessedZxid.enabled=false, and snapshots say no zxid");
    }
    if (command.of_leader && node.peer()) {
        if (const Status leads = node.peer()->leads(); !leads) {
            return refusal(409, command.name, leads.error().message);
        }
    }
    if (!command.limit.allows(node.loop().now())) {
        command.limited += 1;
        return refusal(429, command.name, "too soon; see admin.rateLimiterIntervalInMS");
    }
    return std::nullopt;
}

struct OpenedFile {
    std::shared_ptr<runtime::File> file;
    std::uint64_t size = 0;
};

// Closing may wait for the disk too, so `then` has to pass the file on to the admin server.
void open_off_loop(Node& node, std::function<Result<OpenedFile>(runtime::FileSystem&)> open,
                   std::function<void(Result<OpenedFile>)> then) {
    const auto opened = std::make_shared<Result<OpenedFile>>();
    node.database().run_admin_work(
        [opened, &files = node.files(), open = std::move(open)] { *opened = open(files); },
        [opened, then = std::move(then)] { then(std::move(*opened)); });
}

void send_snapshot_file(Node& node, const storage::SnapshotFile& snapshot, bool with_body,
                        const Reply& reply) {
    const auto open = [path = snapshot.path,
                       with_body](runtime::FileSystem& files) -> Result<OpenedFile> {
        std::shared_ptr<runtime::File> file = TRY(files.open(path, runtime::OpenMode::read));
        const std::uint64_t size = TRY(file->size());
        return OpenedFile{.file = with_body ? std::move(file) : nullptr, .size = size};
    };
    open_off_loop(node, open, [zxid = snapshot.zxid, reply](Result<OpenedFile> opened) {
        if (!opened) {
            reply->send(refusal(500, "snapshot", opened.error().message));
            return;
        }
        AdminResponse response =
            opened->file ? AdminResponse{.content_type = "application/octet-stream",
                                         .file = std::move(opened->file)}
                         : json_response(200, {{"command", "snapshot"}, {"error", nullptr}});
        response.headers = {{"last_zxid", fmt::format("{:#x}", zxid)},
                            {"snapshot_size", fmt::format("{}", opened->size)}};
        reply->send(std::move(response));
    });
}

void send_snapshot(Node& node, const AdminRequest& request, const Reply& reply) {
    const auto streaming = request.query.find("streaming");
    const bool with_body = streaming == request.query.end() || streaming->second == "true";
    node.database().snapshot(
        [&node, with_body, reply](const Result<storage::SnapshotFile>& written) {
            if (written) {
                send_snapshot_file(node, *written, with_body, reply);
            } else {
                reply->send(refusal(500, "snapshot", written.error().message));
            }
        });
}

int status_of(const Error& error) {
    const bool conflicts = error.code == Errc::already_exists || error.code == Errc::busy ||
                           error.code == Errc::conflict;
    return conflicts ? 409 : error.code == Errc::too_large ? 413 : 500;
}

void answer_restore(Node& node, const Reply& reply, const Result<std::int64_t>& restored) {
    if (!restored) {
        node.statistics().restore_errors += 1;
        log_warning("admin", "restore: {}", restored.error().message);
        reply->send(refusal(status_of(restored.error()), "restore", restored.error().message));
        return;
    }
    reply->send(
        json_response(200, {{"last_zxid", *restored}, {"command", "restore"}, {"error", nullptr}}));
}

void take_upload(Node& node, const Reply& reply) {
    const std::string path = runtime::join_path(node.database().directory().snapshots, kUploadName);
    const auto finish = [&node, path, reply](const Result<std::int64_t>& restored) {
        node.database().run_admin_work(
            [&files = node.files(), path] {
                if (const Status removed = files.remove(path); !removed) {
                    log_warning("admin", "{}", removed.error().message);
                }
            },
            [&node, reply, restored] { answer_restore(node, reply, restored); });
    };
    const auto taken = [&node, path, finish](const Status& status) {
        if (status) {
            node.restore(path, finish);
        } else {
            finish(fail(status.error()));
        }
    };
    const auto create = [path](runtime::FileSystem& files) -> Result<OpenedFile> {
        return OpenedFile{.file = TRY(files.open(path, runtime::OpenMode::create_new))};
    };
    open_off_loop(node, create, [reply, taken](Result<OpenedFile> opened) {
        if (opened) {
            reply->take_body(std::move(opened->file), kUploadBytesMax, taken);
        } else {
            reply->send(refusal(status_of(opened.error()), "restore", opened.error().message));
        }
    });
}

}  // namespace

void add_backup_routes(Node& node, runtime::AdminHttp& http) {
    const ServerOptions& options = node.options();
    const auto snapshot = std::make_shared<BackupCommand>(
        BackupCommand{.name = "snapshot",
                      .enabled = options.admin_snapshot,
                      .switch_key = "admin.snapshot.enabled",
                      .limit = RateLimit(options.admin_interval / 1000),
                      .limited = node.statistics().snapshots_limited});
    const auto restore =
        std::make_shared<BackupCommand>(BackupCommand{.name = "restore",
                                                      .enabled = options.admin_restore,
                                                      .switch_key = "admin.restore.enabled",
                                                      .limit = RateLimit(options.admin_interval),
                                                      .limited = node.statistics().restores_limited,
                                                      .of_leader = true});
    for (const std::string_view name : {"/snapshot", "/snap"}) {
        http.route_long("GET", options.admin_prefix + std::string(name),
                        [&node, snapshot](const AdminRequest& request, const Reply& reply) {
                            if (auto refused = refuse(node, *snapshot, request)) {
                                reply->send(std::move(*refused));
                            } else {
                                send_snapshot(node, request, reply);
                            }
                        });
    }
    for (const std::string_view name : {"/restore", "/rest"}) {
        const std::string path = options.admin_prefix + std::string(name);
        http.route("GET", path, [](const AdminRequest&) {
            return refusal(405, "restore", "the snapshot is to be the body of a POST");
        });
        http.route_long("POST", path,
                        [&node, restore](const AdminRequest& request, const Reply& reply) {
                            if (auto refused = refuse(node, *restore, request)) {
                                reply->send(std::move(*refused));
                            } else {
                                take_upload(node, reply);
                            }
                        });
    }
}

}  // namespace millrace::coordinator::server
