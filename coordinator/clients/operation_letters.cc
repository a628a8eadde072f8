#include "coordinator/clients/operation_letters.h"

#include <algorithm>
#include <array>

#include "coordinator/tree/keeper_protocol.h"
#include "lib/zk/op_code.h"

namespace millrace::coordinator::server {
namespace {

using zk::OpCode;

struct Letters {
    OpCode op;
    std::string_view letters;
};
constexpr std::array<Letters, 33> kLetters{{
    {OpCode::create, "CREA"},
    {OpCode::create2, "CRE2"},
    {OpCode::create_ttl, "CRET"},
    {OpCode::create_container, "CREC"},
    {OpCode::remove, "DELE"},
    {OpCode::exists, "EXIS"},
    {OpCode::get_data, "GETD"},
    {OpCode::set_data, "SETD"},
    {OpCode::get_acl, "GETA"},
    {OpCode::set_acl, "SETA"},
    {OpCode::get_children, "GETC"},
    {OpCode::get_children2, "GETC"},
    {OpCode::sync, "SYNC"},
    {OpCode::ping, "PING"},
    {OpCode::multi, "MULT"},
    {OpCode::multi_read, "MULR"},
    {OpCode::reconfig, "RECO"},
    {OpCode::check_watches, "CHKW"},
    {OpCode::remove_watches, "REMW"},
    {OpCode::auth, "AUTH"},
    {OpCode::set_watches, "SETW"},
    {OpCode::set_watches2, "SEW2"},
    {OpCode::sasl, "SASL"},
    {OpCode::get_ephemerals, "GEPH"},
    {OpCode::get_all_children_number, "GACN"},
    {OpCode::add_watch, "ADDW"},
    {OpCode::who_am_i, "WHOM"},
    {OpCode::create_session, "SESS"},
    {OpCode::close_session, "CLOS"},
    {tree::kFilteredList, "GETC"},
    {tree::kCheckNotExists, "EXIS"},
    {tree::kCreateIfNotExists, "CREA"},
    {tree::kRemoveRecursive, "DELE"},
}};

}  // namespace

std::string_view operation_letters(std::int32_t op) {
    const auto found = std::ranges::find(kLetters, static_cast<OpCode>(op), &Letters::op);
    return found == kLetters.end() ? "NA" : found->letters;
}

}  // namespace millrace::coordinator::server
