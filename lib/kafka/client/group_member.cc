#include "lib/kafka/client/group_member.h"

#include <utility>

#include "lib/kafka/client/membership.h"

namespace millrace::kafka {
namespace {

// Later versions of OffsetFetch ask for several groups.
constexpr VersionRange kOffsetFetchVersions{1, 7};

ErrorCode commit_error(const OffsetCommitResponse& response) {
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != 0) {
                return error_from_wire(partition.error_code);
            }
        }
    }
    return ErrorCode::none;
}

ErrorCode fetch_error(const OffsetFetchResponse& response) {
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            if (top_error(partition) == ErrorCode::unstable_offset_commit) {
                return ErrorCode::unstable_offset_commit;
            }
        }
    }
    return top_error(response);
}

// ClusterClient gives a timeout the code of the last error that it retried.
bool is_held_by_transaction(const Error& error) {
    return error.code == Errc::timed_out &&
           peer_code_of(error) == ErrorCode::unstable_offset_commit;
}

Status commit_status(const Result<OffsetCommitResponse>& response) {
    if (!response) {
        return fail(response.error());
    }
    if (const ErrorCode code = commit_error(*response); code != ErrorCode::none) {
        return fail(peer_error(Errc::conflict, code, std::string(message_of(code))));
    }
    return {};
}

}  // namespace

GroupMember::GroupMember(runtime::Loop& loop, ClusterClient& cluster, GroupOptions options,
                         Events events)
    : x_loop(loop),
      x_cluster(cluster),
      x_options(std::move(options)),
      x_events(std::move(events)) {}

CoordinatorOf GroupMember::coordinator() const {
    return {CoordinatorType::group, x_options.group};
}

void GroupMember::take_over(const Assignment& gained) {
    if (gained.empty()) {
        x_events.on_assigned({});
        return;
    }
    OffsetFetchRequest request;
    request.group_id = x_options.group;
    request.topics.emplace();
    for (const auto& [topic, partitions] : gained) {
        request.topics->push_back({.name = topic, .partition_indexes = partitions});
    }
    ClusterClient::Plan<OffsetFetchRequest> plan;
    plan.versions = kOffsetFetchVersions;
    plan.error_of = fetch_error;
    // The coordinator then refuses while a transaction has pending offsets, and the request is repeated.
    request.require_stable = true;
    x_cluster.call<OffsetFetchRequest>(
        coordinator(), std::move(request),
        [this, gained, round = x_round](const Result<OffsetFetchResponse>& response) {
            if (round != x_round) {
                return;
            }
            // The transaction of a producer that has crashed may stay open for many minutes.
            if (!response && is_held_by_transaction(response.error())) {
                take_over(gained);
            } else {
                offsets_fetched(response);
            }
        },
        std::move(plan));
}

void GroupMember::offsets_fetched(const Result<OffsetFetchResponse>& response) {
    if (!response) {
        x_events.on_failure(response.error());
        return;
    }
    if (response->error_code != 0) {
        fail_with(error_from_wire(response->error_code));
        return;
    }
    PartitionFetcher::Starts starts;
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != 0) {
                fail_with(error_from_wire(partition.error_code));
                return;
            }
            const TopicPartition of{topic.name, PartitionId(partition.partition_index)};
            x_reading.insert(of);
            auto& start = starts[of];
            if (partition.committed_offset >= 0) {
                start = partition.committed_offset;
            }
        }
    }
    x_events.on_assigned(starts);
}

void GroupMember::commit_later() {
    if (!x_options.auto_commit || !x_options.commit_interval) {
        return;
    }
    x_loop.run_after(*x_options.commit_interval, [this] {
        if (x_state == State::left) {
            return;
        }
        if (x_state != State::member) {
            commit_later();
            return;
        }
        commit([this] { commit_later(); });
    });
}

void GroupMember::commit_soon() {
    x_commit_wanted = x_committing;
    if (x_committing || x_state != State::member) {
        return;
    }
    x_committing = true;
    commit([this] {
        x_committing = false;
        if (x_commit_wanted) {
            commit_soon();
        }
    });
}

void GroupMember::commit(Task then) {
    const PartitionFetcher::Positions positions = x_events.positions();
    if (!x_options.auto_commit || positions.empty()) {
        then();
        return;
    }
    send_commit(positions, std::move(then));
}

void GroupMember::send_commit(const PartitionFetcher::Positions& positions, Task then) {
    OffsetCommitRequest request;
    request.group_id = x_options.group;
    request.generation_id_or_member_epoch = x_generation;
    request.member_id = x_member_id;
    request.group_instance_id = x_options.instance;
    for (const auto& [partition, offset] : positions) {
        if (request.topics.empty() || request.topics.back().name != partition.topic) {
            request.topics.emplace_back().name = partition.topic;
        }
        auto& item = request.topics.back().partitions.emplace_back();
        item.partition_index = partition.partition.value();
        item.committed_offset = offset;
        item.committed_metadata = "";
    }
    ClusterClient::Plan<OffsetCommitRequest> plan;
    plan.versions.least = 2;
    plan.error_of = commit_error;
    // A commit that fails is made up for by the next one.
    x_cluster.call<OffsetCommitRequest>(
        coordinator(), std::move(request),
        [this, positions, round = x_round, epoch = x_generation,
         then = std::move(then)](const Result<OffsetCommitResponse>& response) mutable {
            // Before Kafka 4.3, a heartbeat that was in flight makes the epoch of a commit stale.
            if (response && commit_error(*response) == ErrorCode::stale_member_epoch &&
                round == x_round && epoch != x_generation) {
                send_commit(positions, std::move(then));
                return;
            }
            x_events.on_committed(positions, commit_status(response));
            then();
        },
        std::move(plan));
}

void GroupMember::leave(Task then) {
    const bool was_member = x_state == State::member;
    const bool known = !x_member_id.empty();
    x_state = State::left;
    ++x_round;
    const auto is_committing = std::make_shared<bool>(false);
    const auto finish =
        at_most_after(x_loop, kLeaveTime, [this, is_committing, then = std::move(then)]() mutable {
            if (*is_committing) {
                x_events.on_committed(x_events.positions(),
                                      fail(Errc::timed_out, "the coordinator did not answer"));
            }
            then();
        });
    if (!known) {
        finish();
        return;
    }
    if (!was_member) {
        send_leave(finish);
        return;
    }
    *is_committing = true;
    commit([this, is_committing, finish] {
        *is_committing = false;
        send_leave(finish);
    });
}

void GroupMember::fail_with(ErrorCode code, const std::optional<std::string>& message) {
    x_events.on_failure(group_error(x_options.group, code, message));
}

}  // namespace millrace::kafka
