#include "coordinator/clients/audit.h"

#include <fmt/format.h>

#include <array>

#include "coordinator/clients/keeper.h"
#include "coordinator/tree/write_op.h"
#include "lib/base/log.h"
#include "lib/base/unicode.h"
#include "lib/zk/acl.h"

namespace millrace::coordinator::server {

namespace {

using tree::TxnType;
using zk::OpCode;

// By the flags of a create request.
constexpr std::array<std::string_view, 7> kNodeTypes{
    "persistent", "ephemeral",           "persistent_sequential",         "ephemeral_sequential",
    "container",  "persistent_with_ttl", "persistent_sequential_with_ttl"};

// Fields without a value are left out.
struct Line {
    std::string session;
    std::string user;
    std::string_view ip;
    std::string_view operation;
    std::string_view znode;
    std::string_view znode_type;
    std::string acl;

    std::string text(std::string_view result) const {
        std::string line;
        const auto add = [&line](std::string_view key, std::string_view value) {
            if (!value.empty()) {
                line +=
                    fmt::format("{}{}={}", line.empty() ? "" : "\t", key, unicode::visible(value));
            }
        };
        add("session", session);
        add("user", user);
        add("ip", ip);
        add("operation", operation);
        add("znode", znode);
        add("znode_type", znode_type);
        add("acl", acl);
        add("result", result);
        return line;
    }
};

std::string hex(std::int64_t session) {
    return fmt::format("{:#x}", static_cast<std::uint64_t>(session));
}

// Names of users; never the hash of a password.
std::string users_of(const tree::Identities& who) {
    std::string users;
    for (const tree::Identity& identity : who) {
        const std::string_view name =
            std::string_view(identity.id).substr(0, identity.id.find(':'));
        const std::string_view shown =
            identity.scheme == zk::kDigestScheme ? name : std::string_view(identity.id);
        if (!shown.empty() && identity.scheme != zk::kSuperScheme) {
            users += fmt::format("{}{}", users.empty() ? "" : ",", shown);
        }
    }
    return users;
}

std::string_view operation_of(TxnType type) {
    switch (type) {
        case TxnType::create:
        case TxnType::create2:
        case TxnType::create_container:
        case TxnType::create_ttl:
            return "create";
        case TxnType::remove:
        case TxnType::remove_container:
            return "delete";
        case TxnType::set_data:
            return "setData";
        case TxnType::set_acl:
            return "setAcl";
        case TxnType::multi:
            return "multiOperation";
        case TxnType::reconfig:
            return "reconfig";
        case TxnType::error:
        case TxnType::create_session:
        case TxnType::close_session:
        case TxnType::check:
            break;
    }
    return {};
}

std::string acl_text(BytesView encoded) {
    std::string text;
    if (const Result<tree::AclList> list = tree::decode_acl(encoded)) {
        for (const tree::AclEntry& entry : *list) {
            text +=
                fmt::format("{}:{}:{}", entry.scheme, entry.id, zk::permissions_text(entry.perms));
        }
    }
    return text;
}

// path: of the node that was changed; a sequential one has another name than the request.
void add_operation(Line line, const tree::WriteOp& op, std::string_view path, bool done,
                   AuditLines& lines) {
    line.operation = operation_of(op.type);
    line.znode = path;
    if (line.operation.empty()) {
        return;
    }
    const auto flags = static_cast<std::size_t>(op.flags);
    if (line.operation == "create" && flags < kNodeTypes.size()) {
        line.znode_type = kNodeTypes[flags];
    }
    if (op.type == TxnType::set_acl) {
        line.acl = acl_text(op.acl);
    }
    lines.push_back(line.text(done ? "success" : "failure"));
}

}  // namespace

AuditLines audit_write(const AuditedClient& client, OpCode op, BytesView body,
                       const tree::Outcome& outcome) {
    Line line{.session = hex(client.session),
              .user = users_of(client.who),
              .ip = client.address,
              .operation = {},
              .znode = {},
              .znode_type = {},
              .acl = {}};
    AuditLines lines;
    const auto type = static_cast<TxnType>(op);
    const bool done = outcome.result.error == 0;
    wire::Reader in(body);
    tree::WriteOp single;
    std::vector<tree::WriteOp> parts;
    if (op == OpCode::multi && done && tree::parse_multi(in, parts, tree::Dialect::keeper)) {
        std::span<const tree::OpResult> rest = outcome.multi;
        for (const tree::WriteOp& part : parts) {
            for (const tree::OpResult& result : take_results(part, rest)) {
                // One of Keeper's operations that had nothing to do has become a check.
                if (result.type != TxnType::check) {
                    add_operation(line, part, result.path, true, lines);
                }
            }
        }
    } else if (op != OpCode::multi && tree::parse_write(type, in, single)) {
        add_operation(line, single, done ? outcome.result.path : single.path, done, lines);
    } else {
        line.operation = operation_of(type);
        lines.push_back(line.text("failure"));
    }
    return lines;
}

AuditLines audit_session_end(std::int64_t session, const tree::Outcome& outcome) {
    Line line{.session = hex(session),
              .user = {},
              .ip = {},
              .operation = "ephemeralZNodeDeletionOnSessionCloseOrExpire",
              .znode = {},
              .znode_type = {},
              .acl = {}};
    AuditLines lines;
    for (const tree::Trigger& trigger : outcome.triggers) {
        if (trigger.type == tree::EventType::deleted) {
            line.znode = trigger.path;
            lines.push_back(line.text("success"));
        }
    }
    return lines;
}

AuditLines audit_server(std::string_view operation, std::string_view result) {
    return {fmt::format("operation={}\tresult={}", operation, result)};
}

void log_audit(const AuditLines& lines) {
    for (const std::string& line : lines) {
        log_info("audit", "{}", line);
    }
}

}  // namespace millrace::coordinator::server
