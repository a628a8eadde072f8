#include "coordinator/clients/keeper.h"

#include <algorithm>
#include <array>
#include <vector>

#include "coordinator/clients/write_answers.h"

namespace millrace::coordinator::server {

namespace {

using tree::KeeperForm;
using zk::OpCode;

class KeeperSystemNodes {
 public:
    KeeperSystemNodes() {
        x_nodes[0]->add_child(x_nodes[1].get());
        x_nodes[0]->add_child(x_nodes[2].get());
    }

    const tree::Node* find(std::string_view path) const {
        const auto* const found = std::ranges::find(x_nodes, path, &tree::Node::path);
        return found == x_nodes.end() ? nullptr : found->get();
    }

 private:
    // From the highest bit down: FILTERED_LIST, MULTI_READ, CHECK_NOT_EXISTS, CREATE_IF_NOT_EXISTS and REMOVE_RECURSIVE.
    static constexpr std::string_view kFlags = "\xf8";
    // Clients that predate the flags read this number instead. It stands for the first two flags.
    static constexpr std::string_view kVersion = "2";

    std::array<tree::OwnedNode, 3> x_nodes{
        tree::Node::make(tree::kKeeperPath, as_bytes(""), tree::kOpenAcl, {.cversion = 2}),
        tree::Node::make(tree::kKeeperVersionPath, as_bytes(kVersion), tree::kOpenAcl, {}),
        tree::Node::make(tree::kKeeperFlagsPath, as_bytes(kFlags), tree::kOpenAcl, {})};
};

OpCode op_code_of(KeeperForm form) {
    return form == KeeperForm::create_if_not_exists ? tree::kCreateIfNotExists
           : form == KeeperForm::check_not_exists   ? tree::kCheckNotExists
                                                    : tree::kRemoveRecursive;
}

}  // namespace

const tree::Node* keeper_system_node(std::string_view path) {
    static const KeeperSystemNodes nodes;
    return nodes.find(path);
}

bool may_need_keeper(OpCode op) {
    return op == OpCode::multi || op == tree::kCreateIfNotExists || op == tree::kRemoveRecursive;
}

std::optional<Bytes> to_keeper_multi(OpCode op, BytesView body) {
    if (op == OpCode::multi) {
        return Bytes(body.begin(), body.end());
    }
    wire::Writer out;
    write_multi_header(out, static_cast<std::int32_t>(op), false, -1);
    out.bytes(body);
    write_multi_header(out, -1, true, -1);
    wire::Reader in(out.view());
    std::vector<tree::WriteOp> ops;
    if (!tree::parse_multi(in, ops, tree::Dialect::keeper) || ops.size() != 1) {
        return std::nullopt;
    }
    return out.take();
}

std::span<const tree::OpResult> take_results(const tree::WriteOp& op,
                                             std::span<const tree::OpResult>& results) {
    std::size_t count = 1;
    if (op.form == KeeperForm::remove_recursive) {
        // The root of the subtree is removed last.
        const auto root = std::ranges::find(results, op.path, &tree::OpResult::path);
        count += static_cast<std::size_t>(root - results.begin());
    }
    const auto taken = results.first(std::min(count, results.size()));
    results = results.subspan(taken.size());
    return taken;
}

std::int32_t write_keeper_answer(OpCode op, BytesView multi, const tree::Outcome& outcome,
                                 wire::Writer& out) {
    const bool is_single = op != OpCode::multi;
    if (outcome.result.error != 0) {
        if (is_single || outcome.multi.empty()) {
            return outcome.result.error;
        }
        // A failed multi has one result for each operation of the request.
        write_multi_answer(outcome, out);
        return 0;
    }
    wire::Reader in(multi);
    std::vector<tree::WriteOp> ops;
    (void)tree::parse_multi(in, ops, tree::Dialect::keeper);
    std::span<const tree::OpResult> rest = outcome.multi;
    for (const tree::WriteOp& part : ops) {
        const auto results = take_results(part, rest);
        if (results.empty()) {
            break;
        }
        if (part.form == KeeperForm::none) {
            write_multi_part(results.front(), out);
            continue;
        }
        if (!is_single) {
            write_multi_header(out, static_cast<std::int32_t>(op_code_of(part.form)), false, 0);
        }
        if (part.form == KeeperForm::create_if_not_exists) {
            tree::write_text(out, part.path);
        }
    }
    if (!is_single) {
        write_multi_header(out, -1, true, -1);
    }
    return 0;
}

}  // namespace millrace::coordinator::server
