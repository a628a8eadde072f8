#include "broker/replica/damage_notices.h"

#include "lib/kafka/produce_fetch.h"

namespace millrace::broker::replica {

void DamageNotices::send(std::span<const Partition* const> partitions, std::int32_t own_id,
                         const Connect& connect) {
    std::map<std::int32_t, kafka::OffsetForLeaderEpochRequest> notices;
    for (const Partition* partition : partitions) {
        for (const std::int32_t id : partition->leadership().replicas) {
            auto& topics = notices[id].topics;
            if (topics.empty() || topics.back().topic != partition->id().topic) {
                topics.emplace_back().topic = partition->id().topic;
            }
            auto& damaged = topics.back().partitions.emplace_back();
            damaged.partition = partition->id().partition.value();
            damaged.leader_epoch = kDamageNoticeEpoch;
        }
    }
    notices.erase(own_id);
    std::erase_if(x_peers, [&](const auto& peer) {
        return peer.second.has_failed || !notices.contains(peer.first);
    });
    for (auto& [id, notice] : notices) {
        Peer& peer = x_peers[id];
        if (peer.client == nullptr) {
            peer.client = connect(id);
        }
        if (peer.client != nullptr && !std::exchange(peer.is_busy, true)) {
            peer.client->send<kafka::OffsetForLeaderEpochRequest>(std::move(notice),
                                                                  [&peer](const auto& response) {
                                                                      peer.is_busy = false;
                                                                      peer.has_failed = !response;
                                                                  });
        }
    }
}

}  // namespace millrace::broker::replica
