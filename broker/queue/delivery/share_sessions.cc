#include "broker/queue/delivery/share_sessions.h"

#include <limits>

namespace millrace::broker::queue {
namespace {

void interrupt_waiter(ShareSession& session) {
    if (const auto waiter = std::exchange(session.waiter, nullptr)) {
        waiter->interrupt();
    }
}

}  // namespace

ShareSessions::Found ShareSessions::open(const std::string& group, const std::string& member,
                                         const void* connection, std::size_t sessions_max) {
    if (const auto old = x_sessions.find({group, member}); old != x_sessions.end()) {
        erase(old->second);
    }
    if (x_sessions.size() >= sessions_max) {
        return {.refusal = {kafka::ErrorCode::share_session_limit_reached,
                            "The broker has reached group.share.max.share.sessions."}};
    }
    auto own_group = std::make_shared<const std::string>(group);
    auto own_member = std::make_shared<const std::string>(member);
    const Key key{*own_group, *own_member};
    ShareSession& session = x_sessions[key];
    session.group = std::move(own_group);
    session.member = std::move(own_member);
    session.connection = connection;
    x_by_connection[{connection, key}] = &session;
    return {&session};
}

ShareSessions::Found ShareSessions::resume(const std::string& group, const std::string& member,
                                           std::int32_t epoch) {
    constexpr Refusal kWrongEpoch{kafka::ErrorCode::invalid_share_session_epoch,
                                  "The share session expects another epoch."};
    if (epoch == kOpeningEpoch) {
        return {.refusal = kWrongEpoch};
    }
    const auto found = x_sessions.find({group, member});
    if (found == x_sessions.end()) {
        return {.refusal = {kafka::ErrorCode::share_session_not_found,
                            "The member has no share session on this broker."}};
    }
    ShareSession& session = found->second;
    if (epoch != kClosingEpoch && epoch != session.epoch) {
        return {.refusal = kWrongEpoch};
    }
    session.epoch = session.epoch % std::numeric_limits<std::int32_t>::max() + 1;
    interrupt_waiter(session);
    return {&session};
}

bool ShareSessions::update(ShareSession& session, std::span<const PartitionId> added,
                           std::span<const PartitionId> forgotten) {
    if (added.size() > kPartitionsOfSessionMax) {
        return false;
    }
    x_partitions -= session.partitions.size();
    for (const PartitionId& id : added) {
        session.partitions.try_emplace(id);
    }
    for (const PartitionId& id : forgotten) {
        session.partitions.erase(id);
    }
    x_partitions += session.partitions.size();
    return session.partitions.size() <= kPartitionsOfSessionMax && x_partitions <= kPartitionsMax;
}

void ShareSessions::erase(ShareSession& session) {
    interrupt_waiter(session);
    const Key key{*session.group, *session.member};
    x_partitions -= session.partitions.size();
    x_by_connection.erase({session.connection, key});
    x_sessions.erase(x_sessions.find(key));
}

void ShareSessions::clear() {
    while (!x_sessions.empty()) {
        erase(x_sessions.begin()->second);
    }
}

ShareSession* ShareSessions::find_opened_on(const void* connection) const {
    const auto found = x_by_connection.lower_bound({connection, {}});
    return found != x_by_connection.end() && found->first.first == connection ? found->second
                                                                              : nullptr;
}

}  // namespace millrace::broker::queue
