#include "coordinator/tree/backup_id.h"

#include "lib/base/check.h"
#include "lib/zk/acl.h"

namespace millrace::coordinator::tree {

WriteOp backup_id_creation(std::string_view id) {
    static const Bytes readable =
        encode_acl({{.perms = zk::Permission::kRead, .scheme = "world", .id = "anyone"}});
    return {.type = TxnType::create, .path = kBackupIdPath, .data = as_bytes(id), .acl = readable};
}

void keep_backup_id(const NodeTree& replaced, NodeTree& restored) {
    const auto perform = [&restored](TxnType type, BytesView record) {
        Outcome outcome;
        const Status applied =
            restored.apply({.zxid = restored.last_zxid(), .type = type}, record, outcome);
        CHECK(applied.has_value(), "the record of the backup's id is malformed");
    };
    wire::Writer record;
    write_text(record, kBackupIdPath);
    if (restored.find(kBackupIdPath) != nullptr) {
        perform(TxnType::remove, record.view());
    }
    if (const Node* own = replaced.find(kBackupIdPath)) {
        const WriteOp creation = backup_id_creation(as_text(own->data()));
        write_buffer(record, creation.data);
        record.bytes(creation.acl);
        record.boolean(false);  // it is not ephemeral
        perform(TxnType::create, record.view());
    }
}

}  // namespace millrace::coordinator::tree
