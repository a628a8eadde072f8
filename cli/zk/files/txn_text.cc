#include "cli/zk/files/txn_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/zk/connection/node_data.h"
#include "cli/zk/connection/stat_block.h"
#include "lib/base/collections.h"
#include "lib/wire/reader.h"
#include "lib/zk/op_code.h"
#include "lib/zk/zookeeper.h"

namespace millrace::cli {
namespace {

// Jute's text form of a string: an apostrophe, and what would end the field as %XX.
std::string jute_text(std::string_view text) {
    std::string out = "'";
    for (const char c : text) {
        const bool special = std::string_view("\0\n\r,}%", 6).find(c) != std::string_view::npos;
        out += special ? fmt::format("%{:02X}", static_cast<unsigned char>(c)) : std::string(1, c);
    }
    return out;
}

std::string jute_text(const zk::Acl& acl) {
    return fmt::format("{},s{{{},{}}}", acl.perms, jute_text(acl.id.scheme), jute_text(acl.id.id));
}

// As Java prints a list of records.
std::string list_text(const std::vector<zk::Acl>& acl) {
    std::string out;
    for (const zk::Acl& entry : acl) {
        out += fmt::format("{}{}\n", out.empty() ? "" : ", ", jute_text(entry));
    }
    return fmt::format("[{}]", out);
}

std::string data_text(const std::optional<Bytes>& data) {
    return data ? java_text(*data) : std::string();
}

std::string text_of(const zk::CreateTxn& txn) {
    return fmt::format("{},{},{},{},{}", txn.path, data_text(txn.data), list_text(txn.acl),
                       txn.ephemeral, txn.parent_cversion);
}
std::string text_of(const zk::CreateTtlTxn& txn) {
    return fmt::format("{},{},{},{},{}", txn.path, data_text(txn.data), list_text(txn.acl),
                       txn.parent_cversion, txn.ttl);
}
std::string text_of(const zk::CreateContainerTxn& txn) {
    return fmt::format("{},{},{},{}", txn.path, data_text(txn.data), list_text(txn.acl),
                       txn.parent_cversion);
}
std::string text_of(const zk::SetDataTxn& txn) {
    return fmt::format("{},{},{}", txn.path, data_text(txn.data), txn.version);
}
std::string text_of(const zk::DeleteTxn& txn) {
    return jute_text(txn.path) + '\n';
}
std::string text_of(const zk::SetAclTxn& txn) {
    const auto entries = to_vector<std::string>(
        txn.acl, [](const zk::Acl& acl) { return fmt::format("s{{{}}}", jute_text(acl)); });
    return fmt::format("{},v{{{}}},{}\n", jute_text(txn.path), fmt::join(entries, ","),
                       txn.version);
}
std::string text_of(const zk::CreateSessionTxn& txn) {
    return fmt::format("{}\n", txn.time_out);
}
std::string text_of(const zk::CloseSessionTxn& txn) {
    const auto paths = to_vector<std::string>(
        txn.paths_to_delete, [](const std::string& path) { return jute_text(path); });
    return fmt::format("v{{{}}}\n", fmt::join(paths, ","));
}
std::string text_of(const zk::ErrorTxn& txn) {
    return fmt::format("{}\n", txn.err);
}

std::string type_name(std::int32_t type) {
    const auto code = zk::op_code_from(type);
    return code ? std::string(zk::name_of(*code)) : fmt::format("unknown {}", type);
}

std::string text_of(const zk::MultiTxn& multi) {
    const auto parts = to_vector<std::string>(multi.txns, [](const zk::Txn& txn) {
        return fmt::format("{}:{}", type_name(txn.type), data_text(txn.data));
    });
    return fmt::format("{}", fmt::join(parts, ";"));
}

template <class T>
Result<std::string> read_text(wire::Reader& in) {
    return text_of(TRY(T::decode(in)));
}

// Logs of ZooKeeper 3.3 lack the last field.
Result<std::string> read_create(wire::Reader& in) {
    wire::Reader again = in;
    if (auto text = read_text<zk::CreateTxn>(in)) {
        return text;
    }
    zk::CreateTxnV0 old = TRY(zk::CreateTxnV0::decode(again));
    return text_of(zk::CreateTxn{.path = std::move(old.path),
                                 .data = std::move(old.data),
                                 .acl = std::move(old.acl),
                                 .ephemeral = old.ephemeral,
                                 .parent_cversion = -1});
}

// Without a record before 3.6.
Result<std::string> read_close_session(wire::Reader& in) {
    return read_text<zk::CloseSessionTxn>(in).value_or("");
}

struct RecordForm {
    zk::OpCode type;
    Result<std::string> (*read)(wire::Reader& in);
};
constexpr std::array kForms{
    RecordForm{zk::OpCode::create_session, read_text<zk::CreateSessionTxn>},
    RecordForm{zk::OpCode::close_session, read_close_session},
    RecordForm{zk::OpCode::create, read_create},
    RecordForm{zk::OpCode::create2, read_create},
    RecordForm{zk::OpCode::create_ttl, read_text<zk::CreateTtlTxn>},
    RecordForm{zk::OpCode::create_container, read_text<zk::CreateContainerTxn>},
    RecordForm{zk::OpCode::remove, read_text<zk::DeleteTxn>},
    RecordForm{zk::OpCode::delete_container, read_text<zk::DeleteTxn>},
    RecordForm{zk::OpCode::set_data, read_text<zk::SetDataTxn>},
    RecordForm{zk::OpCode::reconfig, read_text<zk::SetDataTxn>},
    RecordForm{zk::OpCode::set_acl, read_text<zk::SetAclTxn>},
    RecordForm{zk::OpCode::error, read_text<zk::ErrorTxn>},
    RecordForm{zk::OpCode::multi, read_text<zk::MultiTxn>},
};

}  // namespace

Result<std::string> txn_line(BytesView payload) {
    wire::Reader in(payload);
    const zk::TxnHeader header = TRY(zk::TxnHeader::decode(in));
    const auto* const form = std::ranges::find(kForms, zk::OpCode{header.type}, &RecordForm::type);
    if (form == kForms.end()) {
        return fail(Errc::unsupported, fmt::format("Unsupported Txn with type={}", header.type));
    }
    std::string line = fmt::format(
        "{} session 0x{:x} cxid 0x{:x} zxid 0x{:x} {} {}", java_short_date(header.time),
        static_cast<std::uint64_t>(header.client_id), static_cast<std::uint32_t>(header.cxid),
        static_cast<std::uint64_t>(header.zxid), type_name(header.type), TRY(form->read(in)));
    if (!line.ends_with('\n')) {
        line += '\n';
    }
    return line;
}

}  // namespace millrace::cli
