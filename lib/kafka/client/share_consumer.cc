#include "lib/kafka/client/share_consumer.h"

#include <algorithm>
#include <utility>

namespace millrace::kafka {

ShareConsumer::ShareConsumer(runtime::Loop& loop, ClusterClient& cluster,
                             const ShareOptions& options, FetchOptions fetch,
                             const ShareFetcher::Events& events)
    : x_loop(loop),
      x_cluster(cluster),
      x_group(options.group),
      x_on_failure(events.on_failure),
      x_fetcher(loop, cluster, options, fetch, events) {}

void ShareConsumer::subscribe(std::vector<std::string> topics) {
    x_topics = std::move(topics);
    if (x_state == State::outside) {
        x_state = State::member;
        heartbeat();
    }
}

// Every heartbeat names the topics. The coordinator then repeats the assignment in its response,
// so that a lost response needs no special care.
void ShareConsumer::send(std::int32_t epoch,
                         std::move_only_function<void(Result<ShareGroupHeartbeatResponse>)> then) {
    x_cluster.call(CoordinatorOf{CoordinatorType::group, x_group},
                   ShareGroupHeartbeatRequest{.group_id = x_group,
                                              .member_id = x_fetcher.member_id(),
                                              .member_epoch = epoch,
                                              .subscribed_topic_names = x_topics},
                   std::move(then));
}

void ShareConsumer::heartbeat() {
    if (x_state != State::member) {
        return;
    }
    send(x_epoch, [this](const Result<ShareGroupHeartbeatResponse>& response) {
        if (x_state == State::member) {
            take_heartbeat(response);
        }
    });
}

void ShareConsumer::take_heartbeat(const Result<ShareGroupHeartbeatResponse>& response) {
    Duration delay = kHeartbeatRetry;
    if (response && response->error_code == 0) {
        x_epoch = response->member_epoch;
        delay = heartbeat_interval(response->heartbeat_interval_ms);
        if (response->assignment) {
            const std::set<TopicIdPartition> partitions = partitions_in(*response->assignment);
            x_fetcher.assign(x_topics, partitions);
            x_early = partitions.empty() ? x_early : std::nullopt;
        }
        // A new group gets its first partitions a moment after the join, and skips what is
        // produced until it fetches them. So the member asks sooner while it has none.
        delay = x_early ? std::min(delay, x_early->failed()) : delay;
    } else if (response && must_join_again(top_error(*response))) {
        x_epoch = kJoiningEpoch;
        x_fetcher.assign(x_topics, {});
    } else if (response || response.error().code != Errc::timed_out) {
        x_state = State::left;
        x_on_failure(response ? group_error(x_group, top_error(*response), response->error_message)
                              : response.error());
        return;
    }
    x_loop.run_after(delay, [this] { heartbeat(); });
}

void ShareConsumer::close(runtime::Task then) {
    const bool was_member = std::exchange(x_state, State::left) == State::member;
    x_fetcher.close([this, was_member, then = std::move(then)]() mutable {
        const auto finish = at_most_after(x_loop, kLeaveTime, std::move(then));
        if (was_member) {
            send(kLeavingEpoch, [finish](const auto&) { finish(); });
        } else {
            finish();
        }
    });
}

}  // namespace millrace::kafka
