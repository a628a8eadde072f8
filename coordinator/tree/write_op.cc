#include "coordinator/tree/write_op.h"

#include <utility>

#include "coordinator/tree/acl_cache.h"
#include "coordinator/tree/keeper_protocol.h"
#include "lib/zk/create_mode.h"

namespace millrace::coordinator::tree {

namespace {

// A vector<ACL> as its encoded bytes, checked to be well formed.
BytesView read_acl(wire::Reader& in) {
    wire::Reader ahead = in;
    const std::int32_t announced = ahead.int32();
    // For jute every negative count is a list without entries.
    const std::size_t count = announced < 0 ? 0 : ahead.checked_count(announced, kAclEntryBytesMin);
    for (std::size_t i = 0; i < count && ahead.ok(); ++i) {
        ahead.skip(4);
        (void)read_text(ahead);
        (void)read_text(ahead);
    }
    if (!ahead.ok()) {
        in.fail();
        return {};
    }
    return in.bytes(ahead.position() - in.position());
}

void read_create(wire::Reader& in, WriteOp& op) {
    op.path = read_text(in);
    op.data = read_buffer(in);
    op.acl = read_acl(in);
    op.flags = in.int32();
    if (op.type == TxnType::create_ttl) {
        op.ttl = in.int64();
    }
}

bool is_create(TxnType type) {
    return type == TxnType::create || type == TxnType::create2 ||
           type == TxnType::create_container || type == TxnType::create_ttl;
}

bool allowed_in_multi(TxnType type) {
    return is_create(type) || type == TxnType::remove || type == TxnType::set_data ||
           type == TxnType::check;
}

// Inside a multi, and only there, Java goes by the flags: those of a container make one of any creation, and a lifetime beside other flags
// than its own is passed over. False, as for an unreadable body: flags that name no mode, or one with a lifetime where none comes.
bool take_kind_from_flags(WriteOp& op) {
    const auto mode = zk::create_mode_from(op.flags);
    const bool wants_lifetime = mode && zk::has_ttl(*mode);
    if (op.type != TxnType::create_ttl) {
        op.type = mode == zk::CreateMode::container ? TxnType::create_container : op.type;
        return mode && !wants_lifetime;
    }
    if (!wants_lifetime) {
        op.type = mode == zk::CreateMode::container ? TxnType::create_container : TxnType::create;
        op.ttl = WriteOp().ttl;
    }
    return true;
}

// Each of Keeper's operations has the layout of one of ZooKeeper's. Replaces the type with that one.
KeeperForm take_keeper_form(TxnType& type) {
    const auto op = static_cast<zk::OpCode>(type);
    if (op == kCreateIfNotExists) {
        type = TxnType::create;
        return KeeperForm::create_if_not_exists;
    }
    if (op == kCheckNotExists) {
        type = TxnType::check;
        return KeeperForm::check_not_exists;
    }
    if (op == kRemoveRecursive) {
        type = TxnType::remove;
        return KeeperForm::remove_recursive;
    }
    return KeeperForm::none;
}

}  // namespace

bool parse_write(TxnType type, wire::Reader& in, WriteOp& op) {
    op = {};
    op.type = type;
    switch (type) {
        case TxnType::create:
        case TxnType::create2:
        case TxnType::create_container:
        case TxnType::create_ttl:
            read_create(in, op);
            break;
        case TxnType::set_data:
            op.path = read_text(in);
            op.data = read_buffer(in);
            op.version = in.int32();
            break;
        case TxnType::set_acl:
            op.path = read_text(in);
            op.acl = read_acl(in);
            op.version = in.int32();
            break;
        case TxnType::remove:
        case TxnType::check:
            op.path = read_text(in);
            op.version = in.int32();
            break;
        case TxnType::error:
        case TxnType::create_session:
        case TxnType::close_session:
        case TxnType::multi:
        case TxnType::reconfig:
        case TxnType::remove_container:
        default:
            return false;
    }
    return in.ok();
}

bool makes_ephemeral(const WriteOp& op) {
    const auto mode = zk::create_mode_from(op.flags);
    return (op.type == TxnType::create || op.type == TxnType::create2) && mode &&
           zk::is_ephemeral(*mode);
}

bool parse_multi(wire::Reader& in, std::vector<WriteOp>& ops, Dialect dialect) {
    ops.clear();
    while (true) {
        auto type = static_cast<TxnType>(in.int32());
        const bool done = in.boolean();
        (void)in.int32();
        if (!in.ok()) {
            return false;
        }
        if (done) {
            return true;
        }
        const KeeperForm form =
            dialect == Dialect::keeper ? take_keeper_form(type) : KeeperForm::none;
        if (!allowed_in_multi(type) || ops.size() == kMultiOpsMax ||
            !parse_write(type, in, ops.emplace_back())) {
            return false;
        }
        WriteOp& op = ops.back();
        op.form = form;
        if (form == KeeperForm::remove_recursive) {
            op.nodes_max = static_cast<std::uint32_t>(std::exchange(op.version, -1));
        }
        if (is_create(type) && !take_kind_from_flags(op)) {
            return false;
        }
    }
}

}  // namespace millrace::coordinator::tree
