#include "broker/cluster/znodes.h"

#include <fmt/format.h>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/backoff.h"
#include "lib/jobs/signal.h"
#include "lib/jobs/turns.h"

namespace millrace::broker::server {
namespace {

using jobs::Job;

// Conflicts in a row that no other write of the node explains. Kafka tries an ACL as often.
constexpr int kStalledWritesMax = 11;
constexpr Backoff kZnodeBackoff{1ms, 100ms};

std::unexpected<Error> znode_failure(std::string_view path, zk::ErrorCode code) {
    return fail({.code = Errc::busy,
                 .message = fmt::format("{}: {}", path, describe(code)),
                 .peer_code = std::to_underlying(code)});
}

// Others may create and remove the same nodes meanwhile, which the next attempt finds out.
Job<> create_parents(const Znodes& znodes, const std::vector<zk::CreateOp>& parents) {
    for (const zk::CreateOp& parent : parents) {
        const Status created = co_await znodes.write(put(parent.path, std::nullopt, parent.data));
        if (!was_outrun(zk_code_of(created)) && !is_transient(zk_code_of(created))) {
            CO_TRY(created);
        }
    }
    co_return {};
}

}  // namespace

struct Znodes::Session {
    runtime::Loop& loop;
    std::function<std::int32_t()> own_epoch;
    zk::Client* client = nullptr;
    CoordinatorReads* reads = nullptr;
    jobs::Turns turns{loop, CoordinatorReads::kUnderWayMax};
    std::map<std::uint64_t, std::function<void()>> open = {};  // each fails one request
    std::uint64_t requests = 0;

    jobs::Future<> pause(Backoff& backoff) {
        return jobs::after(loop, with_jitter(backoff.failed(), loop.random()));
    }
};

BytesView data_of(const Znodes::Node& node) {
    return node ? BytesView(node->data) : BytesView();
}

std::optional<std::int32_t> version_of(const Znodes::Node& node) {
    return node ? std::optional(node->stat.version) : std::nullopt;
}

Znodes::Ops put(std::string_view path, const Znodes::Node& node, Bytes data) {
    return {controller::put_op(path, std::move(data), version_of(node))};
}

Znodes::Znodes(runtime::Loop& loop, std::function<std::int32_t()> own_epoch)
    : x_session(new Session{loop, std::move(own_epoch)}) {}

void Znodes::attach(zk::Client& client, CoordinatorReads& reads) {
    x_session->client = &client;
    x_session->reads = &reads;
}

// A client that is destroyed calls nobody, so its requests are answered here.
void Znodes::detach() {
    x_session->client = nullptr;
    x_session->reads = nullptr;
    for (auto& [number, refuse] : std::exchange(x_session->open, {})) {
        x_session->loop.post(std::move(refuse));
    }
}

CoordinatorReads* Znodes::reads() const {
    return x_session->reads;
}

Znodes Znodes::as_controller() const {
    Znodes fenced = *this;
    fenced.x_controller_epoch = x_session->own_epoch();
    return fenced;
}

bool Znodes::is_deposed() const {
    return x_controller_epoch != x_session->own_epoch();
}

events::Asker Znodes::with_fence(events::Asker by) const {
    by.controller_epoch = x_controller_epoch;
    return by;
}

Znodes Znodes::on_behalf_of(const events::Asker& by) const {
    Znodes fenced = *this;
    fenced.x_controller_epoch = by.controller_epoch;
    return fenced;
}

// Only `exists` watches a znode that is not there.
void Znodes::follow(const std::string& path, const std::function<void(const Node&)>& take) const {
    if (!is_attached()) {
        return;
    }
    reads()->exists(path, [*this, path, take] { follow(path, take); }, [](const auto&) {});
    reads()->get_data(path, {}, [*this, take](const zk::Answer<zk::NodeData>& answer) {
        if (is_attached()) {
            take(answer.ok() ? Node(answer.value) : std::nullopt);
        }
    });
}

template <class T, class Call>
Job<zk::Answer<T>> Znodes::ask(Call call) const {
    const jobs::Turns::Turn turn = CO_TRY(co_await x_session->turns.take());
    co_return co_await jobs::Future<zk::Answer<T>>([&](const auto& done) {
        const auto refuse = [done] { done(zk::Answer<T>{zk::ErrorCode::session_expired}); };
        if (!is_attached()) {
            refuse();
            return;
        }
        const std::uint64_t number = ++x_session->requests;
        x_session->open.emplace(number, refuse);
        call(*x_session->client, [session = x_session, number, done](zk::Answer<T> answer) {
            if (session->open.erase(number) > 0) {
                done(std::move(answer));
            }
        });
    });
}

template <class T, class Call>
Job<std::optional<T>> Znodes::read(const std::string& path, Call call) const {
    const Instant until = x_session->loop.now() + kDefaultRetryTime;
    for (Backoff backoff = kZnodeBackoff;;) {
        zk::Answer<T> answer = CO_TRY(co_await ask<T>(call));
        if (answer.ok() || answer.error == zk::ErrorCode::no_node) {
            co_return answer.ok() ? std::optional(std::move(answer.value)) : std::nullopt;
        }
        if (!is_transient(answer.error) || x_session->loop.now() >= until) {
            co_return znode_failure(path, answer.error);
        }
        CO_TRY(co_await x_session->pause(backoff));
    }
}

Job<> Znodes::sync() const {
    const auto answer = CO_TRY(co_await ask<zk::Nothing>(
        [](zk::Client& client, const auto& then) { client.sync("/", then); }));
    co_return answer.ok() ? Status() : znode_failure("a sync", answer.error);
}

Job<Znodes::Node> Znodes::get(std::string path) const {
    co_return co_await read<zk::NodeData>(
        path, [&](zk::Client& client, const auto& then) { client.get_data(path, {}, then); });
}

Job<std::vector<std::string>> Znodes::children(std::string path) const {
    auto found = CO_TRY(co_await read<zk::NodeChildren>(
        path, [&](zk::Client& client, const auto& then) { client.get_children(path, {}, then); }));
    co_return std::move(found).value_or(zk::NodeChildren()).names;
}

// The epoch's znode is read for each write, because a change of the feature levels writes it too.
Job<> Znodes::write(Ops ops) const {
    const std::string first = std::visit([](const auto& op) { return op.path; }, ops.front());
    if (x_controller_epoch) {
        const std::string path(controller::paths::kControllerEpoch);
        const Node node = CO_TRY(co_await get(path));
        const auto epoch = controller::decode_controller_epoch(data_of(node));
        if (!node || !epoch || *epoch != *x_controller_epoch) {
            co_return fail(Errc::shutting_down, "this broker is no longer the controller");
        }
        ops.emplace_back(zk::CheckOp{path, node->stat.version});
    }
    const auto answer = CO_TRY(co_await ask<zk::MultiResults>(
        [&](zk::Client& client, const auto& then) { client.multi(ops, then); }));
    co_return answer.ok() ? Status() : znode_failure(first, answer.error);
}

Job<> Znodes::change(std::string path, Edit edit, ChangeOptions options) const {
    const Instant until = x_session->loop.now() + options.retry_time;
    Backoff backoff = kZnodeBackoff;
    std::int64_t last_zxid = -1;
    for (int stalled = 0;;) {
        const Node node = CO_TRY(co_await get(path));
        Ops ops = CO_TRY(edit(node));
        if (ops.empty()) {
            co_return {};
        }
        const Status written = co_await write(std::move(ops));
        const zk::ErrorCode code = zk_code_of(written);
        if (was_outrun(code)) {
            const std::int64_t zxid = node ? node->stat.mzxid : 0;
            stalled = std::exchange(last_zxid, zxid) == zxid ? stalled + 1 : 1;
        } else if (!is_transient(code) || (was_lost(code) && !options.is_repeatable)) {
            co_return written;
        }
        if (stalled == kStalledWritesMax || x_session->loop.now() >= until) {
            co_return written;
        }
        if (was_lost(code) && options.on_lost_write) {
            options.on_lost_write();
        }
        if (code == zk::ErrorCode::no_node) {
            CO_TRY(co_await create_parents(*this, options.parents));
        }
        CO_TRY(co_await x_session->pause(backoff));
    }
}

Job<> Znodes::create(std::string path, Bytes data) const {
    const auto edit = [&](const Node& node) { return node ? Ops() : put(path, node, data); };
    co_return co_await change(path, edit, {.is_repeatable = true});
}

Job<> Znodes::remove(std::string path) const {
    const Status removed = co_await write(Ops(1, zk::DeleteOp{std::move(path)}));
    const zk::ErrorCode code = zk_code_of(removed);
    co_return code == zk::ErrorCode::no_node || code == zk::ErrorCode::not_empty ? Status()
                                                                                 : removed;
}

}  // namespace millrace::broker::server
