#include "broker/cluster/znodes.h"

#include <fmt/format.h>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::backup {
namespace {

constexpr int kChangesTriedMax = 16;

std::unexpected<Error> unanswered(std::string_view what, zk::ErrorCode error) {
    return fail(Errc::busy,
                fmt::format("the coordinators answered {} for {}", zk::name_of(error), what));
}

}  // namespace

std::optional<std::int32_t> version_of(const Znodes::Node& node) {
    return node ? std::optional(node->stat.version) : std::nullopt;
}

BytesView data_of(const Znodes::Node& node) {
    return node ? BytesView(node->data) : BytesView();
}

Job<> Znodes::sync() {
    const auto answer = CO_TRY(co_await Future<zk::Answer<zk::Nothing>>(
        [&](const auto& done) { x_client.sync("/", done); }));
    co_return answer.ok() ? Status() : unanswered("a sync", answer.error);
}

Job<Znodes::Node> Znodes::get(std::string path) {
    auto answer = CO_TRY(co_await Future<zk::Answer<zk::NodeData>>(
        [&](const auto& done) { x_reads.get_data(path, {}, done); }));
    if (!answer.ok() && answer.error != zk::ErrorCode::no_node) {
        co_return unanswered(path, answer.error);
    }
    co_return answer.ok() ? Node(std::move(answer.value)) : std::nullopt;
}

Job<std::vector<std::string>> Znodes::children(std::string path) {
    auto answer = CO_TRY(co_await Future<zk::Answer<zk::NodeChildren>>(
        [&](const auto& done) { x_reads.get_children(path, {}, done); }));
    if (!answer.ok() && answer.error != zk::ErrorCode::no_node) {
        co_return unanswered(path, answer.error);
    }
    co_return std::move(answer.value.names);
}

Job<> Znodes::write(std::vector<zk::MultiOp> ops) {
    const std::string path(controller::paths::kControllerEpoch);
    const Node epoch = CO_TRY(co_await get(path));
    if (!epoch ||
        controller::decode_controller_epoch(epoch->data).value_or(-1) != x_controller_epoch) {
        co_return fail(Errc::shutting_down, "this broker is no longer the controller");
    }
    const std::string first = std::visit([](const auto& op) { return op.path; }, ops.front());
    ops.emplace_back(zk::CheckOp{path, epoch->stat.version});
    const auto answer = CO_TRY(co_await Future<zk::Answer<zk::MultiResults>>(
        [&](const auto& done) { x_client.multi(ops, done); }));
    if (answer.error == zk::ErrorCode::bad_version || answer.error == zk::ErrorCode::node_exists ||
        answer.error == zk::ErrorCode::no_node) {
        co_return fail(Errc::conflict, unanswered(first, answer.error).error().message);
    }
    co_return answer.ok() ? Status() : unanswered(first, answer.error);
}

Job<> Znodes::change(std::string path, Edit edit) {
    for (int tries = 1;; ++tries) {
        const Node node = CO_TRY(co_await get(path));
        auto ops = CO_TRY(with_context(path, edit(node)));
        if (ops.empty()) {
            co_return {};
        }
        const Status written = co_await write(std::move(ops));
        if (written || written.error().code != Errc::conflict || tries == kChangesTriedMax) {
            co_return written;
        }
    }
}

Job<> Znodes::create(const std::string& path, Bytes data) {
    return change(path, [path, data = std::move(data)](const Node& node) {
        return node ? std::vector<zk::MultiOp>()
                    : std::vector{controller::put_op(path, data, std::nullopt)};
    });
}

}  // namespace millrace::broker::backup
