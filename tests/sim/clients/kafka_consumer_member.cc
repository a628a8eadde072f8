// A member of a consumer group (KIP-848) that reads nothing and commits rising offsets. It leaves
// and returns all the time: with names or a pattern, static or not, and with either protocol.
#include <algorithm>
#include <optional>

#include "lib/kafka/group_records.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/versioned.h"
#include "tests/sim/clients/kafka_caller.h"

namespace millrace::sim {

namespace {

using kafka::ErrorCode;

class ConsumerMemberProgram : public CallerProgram {
 public:
    using CallerProgram::CallerProgram;

 private:
    static constexpr std::int32_t kRebalanceTimeoutMs = 2'000;
    static constexpr std::int32_t kClassicSessionMs = 3'000;

    struct Owned {
        OwnershipHistory::Id period = 0;
        std::int64_t offset = -1;  // the last one read or committed; -1 before it is read
        // The floor that the offset was below when it was read, and that offset. A deposed
        // coordinator may answer so, but it cannot acknowledge the next commit.
        std::optional<std::pair<std::int64_t, std::int64_t>> old_read = {};
        // A commit without a response may still arrive, and would undo a higher one.
        bool is_frozen = false;
    };
    // What the member does not keep when it takes another member id.
    struct Identity {
        std::string member_id;
        std::int32_t epoch = 0;
        bool is_classic = false;
        std::optional<std::string> instance_id = {};
        std::optional<std::string> assignor = {};
        bool has_pattern = false;
        bool needs_full_request = true;
        std::vector<kafka::TopicIdPartitions> assigned = {};
        std::map<std::int32_t, Owned> owned = {};  // of kTopic, also what it is told to revoke
        // A commit of partitions that it has revoked, to be sent once its epoch has risen.
        std::optional<kafka::OffsetCommitRequest> outdated = {};
    };

    static kafka::Target coordinator() {
        return kafka::CoordinatorOf{kafka::CoordinatorType::group, std::string(kGroup)};
    }

    // Each attempt has a member id of its own, because a late join would give up what is owned.
    void begin() override {
        x_me = {.is_classic = x_random.chance(x_workload.classic_share)};
        after_up_to(600, [this] {
            if (x_me.is_classic) {
                join_classic();
                return;
            }
            x_me.member_id = x_workload.new_life(x_name);
            x_me.has_pattern = x_random.chance(0.25);
            if (x_random.chance(0.3)) {
                x_me.instance_id = x_name;
            }
            if (x_random.chance(0.5)) {
                x_me.assignor = x_random.chance(0.5) ? "range" : "uniform";
            }
            heartbeat();
        });
    }

    void next_round() {
        after_up_to(400, [this] {
            if (!x_workload.issuing) {
                return;
            }
            if (x_random.chance(0.12)) {
                leave();
            } else if (x_me.is_classic) {
                heartbeat_classic();
            } else {
                revoke_sometimes();
                heartbeat();
            }
        });
    }

    std::vector<std::int32_t> assigned_here() const {
        const auto found =
            std::ranges::find(x_me.assigned, x_topic_id, &kafka::TopicIdPartitions::topic_id);
        return found == x_me.assigned.end() ? std::vector<std::int32_t>{} : found->partitions;
    }

    // Until then the member goes on committing what it was told to revoke.
    void revoke_sometimes() {
        if (!x_random.chance(0.6)) {
            return;
        }
        const std::vector<std::int32_t> kept = assigned_here();
        kafka::OffsetCommitRequest outdated = commit_request();
        const auto is_kept = [&](std::int32_t partition) {
            return std::ranges::find(kept, partition) != kept.end();
        };
        std::erase_if(outdated.topics[0].partitions,
                      [&](const auto& partition) { return is_kept(partition.partition_index); });
        std::erase_if(x_me.owned, [&](const auto& item) { return !is_kept(item.first); });
        if (!outdated.topics[0].partitions.empty()) {
            x_me.outdated = std::move(outdated);
            ++x_workload.counts["revocations"];
        }
    }

    kafka::ConsumerGroupHeartbeatRequest heartbeat_request() {
        kafka::ConsumerGroupHeartbeatRequest request{.group_id = std::string(kGroup),
                                                     .member_id = x_me.member_id,
                                                     .member_epoch = x_me.epoch,
                                                     .instance_id = x_me.instance_id};
        if (x_me.needs_full_request) {
            request.rebalance_timeout_ms = kRebalanceTimeoutMs;
            request.server_assignor = x_me.assignor;
            request.subscribed_topic_names.emplace();
            if (x_me.has_pattern) {
                request.subscribed_topic_regex = "num.*|topics.*";  // the latter come and go
            } else {
                request.subscribed_topic_names->emplace_back(kTopic);
            }
        }
        if (x_me.needs_full_request || x_random.chance(0.8)) {
            auto& topics = request.topic_partitions.emplace(x_me.assigned);
            std::erase_if(topics,
                          [this](const auto& topic) { return topic.topic_id == x_topic_id; });
            if (!x_me.owned.empty()) {
                topics.push_back({.topic_id = x_topic_id});
            }
            for (const auto& [partition, owned] : x_me.owned) {
                topics.back().partitions.push_back(partition);
            }
        }
        return request;
    }

    void heartbeat() {
        const auto take = [this, sent = x_loop.now()](
                              ErrorCode error,
                              const kafka::ConsumerGroupHeartbeatResponse& response) {
            x_me.needs_full_request = error != ErrorCode::none;
            if (error == ErrorCode::none) {
                x_workload.answered(x_name, sent);
                x_me.epoch = response.member_epoch;
                if (response.assignment) {
                    x_me.assigned = response.assignment->topic_partitions;
                    take_partitions(assigned_here());
                }
                commit_outdated([this] { read_offsets(); });
            } else if (error == kUnanswered && x_me.epoch > 0) {
                doubt_reads();
                next_round();
            } else {
                start_over("ConsumerGroupHeartbeat", error);
            }
        };
        ask(coordinator(), heartbeat_request(), 1, take);
    }

    void start_over(std::string_view api, ErrorCode error) {
        using enum ErrorCode;
        // The group may have become a classic one since the member was expelled.
        const bool is_expelled = error == unknown_member_id || error == fenced_member_epoch ||
                                 error == fenced_instance_id ||
                                 (error == group_id_not_found && x_me.epoch > 0);
        if (!is_expelled && error != kUnanswered && error != unreleased_instance_id) {
            report_fatal(api, error);
        }
        x_workload.counts["expulsions"] += is_expelled ? 1 : 0;
        begin();
    }

    void take_partitions(const std::vector<std::int32_t>& partitions) {
        x_world.note(x_name, "assigned",
                     fmt::format("{} in epoch {}: {}", x_me.member_id, x_me.epoch,
                                 fmt::join(partitions, " ")));
        for (const std::int32_t partition : partitions) {
            if (!x_me.owned.contains(partition)) {
                x_me.owned[partition].period =
                    x_workload.owners.granted(x_me.member_id, partition, x_loop.now());
            }
        }
    }

    void leave() {
        kafka::OffsetCommitRequest outdated = commit_request();
        const auto left = [this, outdated](ErrorCode error, const auto&) {
            if (error == ErrorCode::none && !outdated.topics[0].partitions.empty()) {
                expect_refusal(outdated, [this] { begin(); });
            } else {
                begin();
            }
        };
        if (x_me.is_classic) {
            ask(coordinator(),
                kafka::LeaveGroupRequest{.group_id = std::string(kGroup),
                                         .member_id = x_me.member_id},
                2, left);
            return;
        }
        const bool returns = x_me.instance_id && x_random.chance(0.7);
        ask(coordinator(),
            kafka::ConsumerGroupHeartbeatRequest{.group_id = std::string(kGroup),
                                                 .member_id = x_me.member_id,
                                                 .member_epoch = returns ? -2 : -1,
                                                 .instance_id = x_me.instance_id},
            1, left);
    }

    // The eager protocol: the member gives up everything before it joins.
    void join_classic() {
        x_me.owned.clear();
        const Bytes subscription = kafka::encode_versioned(
            kafka::ConsumerProtocolSubscription{.topics = {std::string(kTopic)}}, 1);
        const kafka::JoinGroupRequest request{.group_id = std::string(kGroup),
                                              .session_timeout_ms = kClassicSessionMs,
                                              .rebalance_timeout_ms = kRebalanceTimeoutMs,
                                              .member_id = x_me.member_id,
                                              .protocol_type = "consumer",
                                              .protocols = {{"roundrobin", subscription}}};
        ask(coordinator(), request, 5,
            [this](ErrorCode error, const kafka::JoinGroupResponse& joined) {
                if (error == ErrorCode::none || error == ErrorCode::member_id_required) {
                    x_me.member_id = joined.member_id;
                    x_me.epoch = joined.generation_id;
                }
                if (error == ErrorCode::none) {
                    sync_classic(joined);
                } else {
                    rejoin_classic("JoinGroup", error);
                }
            });
    }

    void rejoin_classic(std::string_view api, ErrorCode error) {
        using enum ErrorCode;
        if (error == member_id_required || error == rebalance_in_progress ||
            error == illegal_generation) {
            after_up_to(50, [this] { join_classic(); });
        } else {
            start_over(api, error);
        }
    }

    void sync_classic(const kafka::JoinGroupResponse& joined) {
        kafka::SyncGroupRequest request{.group_id = std::string(kGroup),
                                        .generation_id = x_me.epoch,
                                        .member_id = x_me.member_id};
        const auto members = static_cast<std::int32_t>(joined.members.size());
        for (std::int32_t i = 0; i < members; ++i) {
            kafka::ConsumerProtocolAssignment share{
                .assigned_partitions = {{.topic = std::string(kTopic)}}};
            for (std::int32_t partition = i; partition < kPartitions; partition += members) {
                share.assigned_partitions[0].partitions.push_back(partition);
            }
            request.assignments.push_back({joined.members[static_cast<std::size_t>(i)].member_id,
                                           kafka::encode_versioned(share, 1)});
        }
        ask(coordinator(), request, 3,
            [this, is_converted = joined.leader.empty()](ErrorCode error,
                                                         const kafka::SyncGroupResponse& synced) {
                if (error != ErrorCode::none) {
                    rejoin_classic("SyncGroup", error);
                    return;
                }
                x_workload.counts["classic assignments in a consumer group"] +=
                    is_converted ? 1 : 0;
                const auto share = kafka::decode_newest_known<kafka::ConsumerProtocolAssignment>(
                    synced.assignment);
                if (share && !share->assigned_partitions.empty()) {
                    take_partitions(share->assigned_partitions[0].partitions);
                }
                read_offsets();
            });
    }

    void heartbeat_classic() {
        const kafka::HeartbeatRequest request{.group_id = std::string(kGroup),
                                              .generation_id = x_me.epoch,
                                              .member_id = x_me.member_id};
        ask(coordinator(), request, 3, [this, sent = x_loop.now()](ErrorCode error, const auto&) {
            if (error == ErrorCode::none) {
                x_workload.answered(x_name, sent);
                read_offsets();
            } else if (error == kUnanswered) {
                doubt_reads();
                next_round();
            } else {
                rejoin_classic("Heartbeat", error);
            }
        });
    }

    void read_offsets() {
        kafka::OffsetFetchRequest request{.group_id = std::string(kGroup)};
        auto& topic = request.topics.emplace().emplace_back();
        topic.name = kTopic;
        std::map<std::int32_t, std::int64_t> floors;
        for (const auto& [partition, owned] : x_me.owned) {
            if (owned.offset < 0) {
                topic.partition_indexes.push_back(partition);
                floors[partition] = x_workload.group.floor(partition);
            }
        }
        if (floors.empty()) {
            commit();
            return;
        }
        const auto take = [this, floors](ErrorCode error,
                                         const kafka::OffsetFetchResponse& response) {
            if (error != ErrorCode::none) {
                doubt_reads();
                next_round();
                return;
            }
            for (const auto& read : response.topics.at(0).partitions) {
                Owned& owned = x_me.owned.at(read.partition_index);
                const std::int64_t floor = floors.at(read.partition_index);
                owned.offset = std::max({read.committed_offset, floor, std::int64_t{0}});
                if (read.committed_offset < floor) {
                    owned.old_read = {floor, read.committed_offset};
                } else {
                    x_workload.group.offset_read(read.partition_index, floor,
                                                 read.committed_offset);
                }
            }
            commit();
        };
        ask(coordinator(), request, 7, take);
    }

    // The next request may go to another coordinator.
    void doubt_reads() {
        for (auto& [partition, owned] : x_me.owned) {
            owned.old_read.reset();
        }
    }

    kafka::OffsetCommitRequest commit_request() const {
        kafka::OffsetCommitRequest request{.group_id = std::string(kGroup),
                                           .generation_id_or_member_epoch = x_me.epoch,
                                           .member_id = x_me.member_id,
                                           .topics = {{.name = std::string(kTopic)}}};
        for (const auto& [partition, owned] : x_me.owned) {
            if (owned.offset >= 0) {
                request.topics[0].partitions.push_back(
                    {.partition_index = partition, .committed_offset = owned.offset});
            }
        }
        return request;
    }

    void commit() {
        if (x_me.owned.empty()) {
            next_round();
            return;
        }
        for (auto& [partition, owned] : x_me.owned) {
            owned.offset += owned.is_frozen ? 0 : 1;
            x_workload.group.commit_sent(partition, owned.offset);
        }
        ask(coordinator(), commit_request(), 9,
            [this, sent = x_loop.now()](ErrorCode error, const auto&) { committed(error, sent); });
    }

    // The next heartbeat finds out what a refusal means.
    void committed(ErrorCode error, Instant sent) {
        if (error == kUnanswered && x_me.is_classic) {
            begin();  // it could get the partitions again in the same generation
            return;
        }
        for (auto& [partition, owned] : x_me.owned) {
            owned.is_frozen = owned.is_frozen || error == kUnanswered;
            if (error != ErrorCode::none) {
                continue;
            }
            if (owned.old_read) {
                x_workload.group.offset_read(partition, owned.old_read->first,
                                             owned.old_read->second);
            }
            x_workload.owners.confirmed(owned.period, sent);
            x_workload.group.commit_acknowledged(partition, owned.offset);
            x_workload.answered(partition_progress(partition), sent);
        }
        doubt_reads();
        next_round();
    }

    void commit_outdated(const Step& then) {
        if (x_me.outdated && x_me.outdated->generation_id_or_member_epoch < x_me.epoch) {
            expect_refusal(*std::exchange(x_me.outdated, std::nullopt), then);
        } else {
            then();
        }
    }

    void expect_refusal(const kafka::OffsetCommitRequest& request, const Step& then) {
        ask(coordinator(), request, 9, [this, request, then](ErrorCode error, const auto&) {
            x_workload.counts["outdated commits"] += error != kUnanswered ? 1 : 0;
            if (error == ErrorCode::none) {
                x_world.violation(fmt::format(
                    "{} has committed partition {} in epoch {} after it had given it up",
                    request.member_id, request.topics[0].partitions[0].partition_index,
                    request.generation_id_or_member_epoch));
            }
            then();
        });
    }

    Identity x_me;
};

}  // namespace

MakeProgram kafka_consumer_member(World& world, const std::string& name, KafkaWorkload& workload) {
    return [&world, name, &workload](const runtime::Runtime& runtime,
                                     const std::function<void(std::string)>&) {
        return std::make_unique<ConsumerMemberProgram>(runtime, world, name, workload);
    };
}

}  // namespace millrace::sim
