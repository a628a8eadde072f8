// Commands of the ZooKeeper shell that read and change nodes.
#include <fmt/format.h>

#include <array>

#include "cli/zk/connection/node_data.h"
#include "cli/zk/connection/zk_requests.h"
#include "cli/zk/shell/zk_commands.h"
#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/zk/acl.h"

namespace millrace::cli {
namespace {

constexpr std::int64_t kTtlMillisMax = 1'099'511'627'775;  // 40 bits, EphemeralType.TTL
constexpr std::int32_t kDeletesOfOneMulti = 1000;

constexpr std::array kCreateOptions{ZkOption{"e"}, ZkOption{"s"}, ZkOption{"c"},
                                    ZkOption{"t", true}};
constexpr std::array kGetOptions{
    ZkOption{"b", false, "Output data in base64 format"},
    ZkOption{"s", false, "Print znode stats additionally"},
    ZkOption{"w", false, "Watch for changes on the znode"},
    ZkOption{"x", false, "Output data in hexdump format"},
};
constexpr std::array kListOptions{ZkOption{"?"}, ZkOption{"R"}, ZkOption{"s"}, ZkOption{"w"}};
constexpr std::array kStatOptions{ZkOption{"w"}};
constexpr std::array kSetOptions{
    ZkOption{"b", false, "Supply data in base64 format"},
    ZkOption{"s", false, "Print znode stats additionally"},
    ZkOption{"v", true, "Set with an expected version"},
};
constexpr std::array kDeleteOptions{ZkOption{"v", true}};
constexpr std::array kDeleteAllOptions{ZkOption{"b", true}};
constexpr std::array kAclOptions{ZkOption{"s"}};
constexpr std::array kSetAclOptions{ZkOption{"s"}, ZkOption{"v", true}, ZkOption{"R"}};

// "scheme:id:letters,…": an entry of another form and an unknown letter are reported and left out.
std::vector<zk::Acl> parse_access(std::string_view text) {
    std::vector<zk::Acl> acl;
    // String.split leaves out the empty parts at the end.
    text = text.substr(0, text.find_last_not_of(',') + 1);
    for (const std::string_view part : split_text(text, ',')) {
        const std::size_t first = part.find(':');
        const std::size_t last = part.rfind(':');
        if (first == last) {
            fmt::print(stderr, "{} does not have the form scheme:id:perm\n", part);
            continue;
        }
        zk::Acl entry;
        entry.id = {std::string(part.substr(0, first)),
                    std::string(part.substr(first + 1, last - first - 1))};
        for (const char letter : part.substr(last + 1)) {
            const auto permission = zk::parse_permissions({&letter, 1});
            if (!permission) {
                fmt::print(stderr, "Unknown perm type: {}\n", letter);
            }
            entry.perms |= permission.value_or(0);
        }
        acl.push_back(std::move(entry));
    }
    return acl;
}

Result<std::optional<std::int64_t>> ttl_of(const ZkArguments& arguments) {
    const auto text = arguments.value("t");
    if (!text) {
        return std::optional<std::int64_t>{};
    }
    const auto ttl = java::parse_int64(*text);
    if (!ttl) {
        return fail(Errc::invalid_argument, "-t argument must be a long value");
    }
    if (arguments.has("e") || arguments.has("c")) {
        return fail(Errc::invalid_argument,
                    fmt::format("TTLs cannot be used with {} znodes",
                                arguments.has("e") ? "Ephemeral" : "Container"));
    }
    if (*ttl < 1 || *ttl > kTtlMillisMax) {
        return fail(
            Errc::invalid_argument,
            fmt::format("ttl must be positive and cannot be larger than: {}", kTtlMillisMax));
    }
    return ttl;
}

zk::CreateMode mode_of(const ZkArguments& arguments) {
    const bool sequential = arguments.has("s");
    if (arguments.has("c")) {
        return zk::CreateMode::container;
    }
    if (arguments.has("t")) {
        return sequential ? zk::CreateMode::persistent_sequential_with_ttl
                          : zk::CreateMode::persistent_with_ttl;
    }
    if (arguments.has("e")) {
        return sequential ? zk::CreateMode::ephemeral_sequential : zk::CreateMode::ephemeral;
    }
    return sequential ? zk::CreateMode::persistent_sequential : zk::CreateMode::persistent;
}

Status create(ZkSession& session, const ZkArguments& arguments) {
    if (arguments.has("c") && (arguments.has("e") || arguments.has("s"))) {
        return fail(Errc::invalid_argument,
                    "-c cannot be combined with -s or -e. Containers "
                    "cannot be ephemeral or sequential.");
    }
    const auto ttl = TRY(ttl_of(arguments));
    const std::vector<std::string>& words = arguments.operands();
    zk::CreateOp op;
    op.mode = mode_of(arguments);
    op.acl = words.size() > 2 ? parse_access(words[2]) : zk::open_acl();
    op.path = TRY(path_at(arguments, 0, arguments.has("s")));
    const std::string path = op.path;
    const bool has_data = words.size() > 1;
    op.data = has_data ? to_bytes(words[1]) : Bytes();
    if (op.acl.empty()) {
        fmt::print(stderr, "{}\n", keeper_error(zk::ErrorCode::invalid_acl, ""));
        return fail(Errc::invalid_argument, shell_error(zk::ErrorCode::invalid_acl, ""));
    }
    const auto answer = session.ask<zk::Created>([&](zk::Client& client, auto then) {
        if (ttl) {
            client.create_with_ttl(std::move(op), *ttl, std::move(then));
        } else if (!has_data) {
            client.create_without_data(op.path, op.acl, op.mode, std::move(then));
        } else {
            client.create(op.path, op.data, op.acl, op.mode, std::move(then));
        }
    });
    if (answer.error == zk::ErrorCode::invalid_acl) {
        fmt::print(stderr, "{}\n", keeper_error(answer.error, path));
    }
    TRY(status_of(answer, path));
    // On standard error, where the Java tool has it.
    fmt::print(stderr, "Created {}\n", answer.value.path);
    return {};
}

std::string shown_data(const ZkArguments& arguments, const zk::NodeData& node) {
    const std::string_view text = node.has_data ? as_text(node.data) : "null";
    if (arguments.has("x")) {
        return hex_dump(as_bytes(text));
    }
    return arguments.has("b") ? to_base64(text) : std::string(text);
}

Status get(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<zk::NodeData>(&zk::Client::get_data, path,
                                                   session.watcher(arguments.has("w")));
    TRY(status_of(answer, path));
    fmt::print("{}\n", shown_data(arguments, answer.value));
    print_stat_if_asked(arguments, answer.value.stat);
    return {};
}

Status set(ZkSession& session, const ZkArguments& arguments) {
    const std::string& text = arguments.operands()[1];
    const std::optional<std::string> decoded = arguments.has("b") ? from_base64(text) : text;
    if (!decoded || (arguments.has("b") && text.size() % 4 != 0)) {
        return fail(Errc::malformed, fmt::format("'{}' is not base64", text));
    }
    const Bytes data = to_bytes(*decoded);
    const std::int32_t version = TRY(number_of(arguments, "v"));
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<zk::Stat>(&zk::Client::set_data, path, data, version);
    TRY(status_of(answer, path));
    print_stat_if_asked(arguments, answer.value);
    return {};
}

Status list(ZkSession& session, const ZkArguments& arguments) {
    if (arguments.has("?")) {
        fmt::print(
            "usage: ls [options] path\n -?   help\n -R   recurse\n -s   stat\n -w   watch\n");
    }
    if (arguments.operands().empty()) {
        return fail(Errc::invalid_argument, "ls [-s] [-w] [-R] path");
    }
    const std::string path = TRY(path_at(arguments, 0));
    const bool watch = arguments.has("w");
    if (arguments.has("R")) {
        return visit_subtree(session, path, watch,
                             [](const std::string& node) { fmt::print("{}\n", node); });
    }
    const auto answer = children_of(session, path, session.watcher(watch));
    TRY(status_of(answer, path));
    fmt::print("{}\n", bracketed(answer.value.names));
    print_stat_if_asked(arguments, answer.value.stat);
    return {};
}

Status stat(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer =
        session.call<zk::Stat>(&zk::Client::exists, path, session.watcher(arguments.has("w")));
    TRY(status_of(answer, path));
    fmt::print("{}", stat_block(answer.value));
    return {};
}

Status remove(ZkSession& session, const ZkArguments& arguments) {
    const std::int32_t version = TRY(number_of(arguments, "v"));
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<zk::Nothing>(&zk::Client::remove, path, version);
    return status_of(answer, path);
}

Status remove_all(ZkSession& session, const ZkArguments& arguments) {
    const auto text = arguments.value("b");
    const auto batch = text ? java::parse_int32(*text) : kDeletesOfOneMulti;
    if (!batch) {
        return fail(Errc::invalid_argument, "-b argument must be an int value");
    }
    const std::string path = TRY(path_at(arguments, 0));
    std::vector<std::string> nodes;
    TRY(visit_subtree(session, path, false,
                      [&nodes](const std::string& node) { nodes.push_back(node); }));
    // Children stand behind their parents.
    while (!nodes.empty()) {
        std::vector<zk::MultiOp> deletes;
        while (!nodes.empty() && (deletes.empty() || std::ssize(deletes) < *batch)) {
            deletes.emplace_back(zk::DeleteOp{std::move(nodes.back()), zk::kAnyVersion});
            nodes.pop_back();
        }
        const auto answer = session.call<zk::MultiResults>(&zk::Client::multi, deletes);
        if (*batch <= 0) {
            TRY(status_of(answer, std::get<zk::DeleteOp>(deletes.front()).path));
        } else if (!answer.ok()) {
            // With batches, Java's shell exits with status 0 too.
            fmt::print(stderr, "Failed to delete some node(s) in the subtree!\n");
            return {};
        }
    }
    return {};
}

Status get_acl(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<zk::NodeAcl>(&zk::Client::get_acl, path);
    TRY(status_of(answer, path));
    fmt::print("{}", acl_lines(answer.value.acl));
    print_stat_if_asked(arguments, answer.value.stat);
    return {};
}

Status set_acl(ZkSession& session, const ZkArguments& arguments) {
    const std::vector<zk::Acl> acl = parse_access(arguments.operands()[1]);
    const std::int32_t version = TRY(number_of(arguments, "v"));
    const std::string path = TRY(path_at(arguments, 0));
    const auto set_one = [&](const std::string& node) {
        if (acl.empty()) {
            return zk::Answer<zk::Stat>{zk::ErrorCode::invalid_acl, {}, 0};
        }
        return session.call<zk::Stat>(&zk::Client::set_acl, node, acl, version);
    };
    if (arguments.has("R")) {
        return visit_subtree(session, path, false, [&](const std::string& node) {
            if (const auto answer = set_one(node); !answer.ok()) {
                // The rest of the subtree is still changed.
                fmt::print("{}", keeper_error(answer.error, acl.empty() ? "" : node));
            }
        });
    }
    const auto answer = set_one(path);
    TRY(status_of(answer, acl.empty() ? "" : path));
    print_stat_if_asked(arguments, answer.value);
    return {};
}

Status get_ephemerals(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = arguments.operands().empty() ? "/" : TRY(path_at(arguments, 0));
    const auto answer = session.call<std::vector<std::string>>(&zk::Client::get_ephemerals, path);
    TRY(status_of(answer, path));
    fmt::print("{}\n", bracketed(answer.value));
    return {};
}

Status count_children(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<std::int32_t>(&zk::Client::get_all_children_number, path);
    TRY(status_of(answer, path));
    fmt::print("{}\n", answer.value);
    return {};
}

constexpr std::array kNodeCommands{
    ZkCommand{.name = "create",
              .arguments = "[-s] [-e] [-c] [-t ttl] path [data] [acl]",
              .options = {kCreateOptions},
              .operands_min = 1,
              .run = create},
    ZkCommand{.name = "delete",
              .arguments = "[-v version] path",
              .options = {kDeleteOptions},
              .operands_min = 1,
              .run = remove,
              .old_form = "delete path [version]",
              .new_form = "delete [-v version] path"},
    ZkCommand{.name = "deleteall",
              .arguments = "path [-b batch size]",
              .options = {kDeleteAllOptions},
              .operands_min = 1,
              .run = remove_all},
    ZkCommand{.name = "get",
              .arguments = "[-s] [-w] [-b] [-x] path",
              .options = {kGetOptions},
              .operands_min = 1,
              .run = get,
              .old_form = "get path [watch]",
              .new_form = "get [-s] [-w] path",
              .shows_options = true},
    ZkCommand{.name = "getAcl",
              .arguments = "[-s] path",
              .options = {kAclOptions},
              .operands_min = 1,
              .run = get_acl},
    ZkCommand{.name = "getAllChildrenNumber",
              .arguments = "path",
              .operands_min = 1,
              .run = count_children},
    ZkCommand{.name = "getEphemerals", .arguments = "path", .run = get_ephemerals},
    ZkCommand{.name = "ls",
              .arguments = "[-s] [-w] [-R] path",
              .options = {kListOptions},
              .run = list,
              .old_form = "ls path [watch]",
              .new_form = "ls [-w] path"},
    ZkCommand{.name = "set",
              .arguments = "path data [-s] [-v version] [-b]",
              .options = {kSetOptions},
              .operands_min = 2,
              .run = set,
              .shows_options = true},
    ZkCommand{.name = "setAcl",
              .arguments = "[-s] [-v version] [-R] path acl",
              .options = {kSetAclOptions},
              .operands_min = 2,
              .run = set_acl},
    ZkCommand{.name = "stat",
              .arguments = "[-w] path",
              .options = {kStatOptions},
              .operands_min = 1,
              .run = stat,
              .old_form = "stat path [watch]",
              .new_form = "stat [-w] path"},
};

}  // namespace

std::span<const ZkCommand> node_commands() {
    return kNodeCommands;
}

}  // namespace millrace::cli
