#include "broker/drivers/share_state_client.h"

#include <map>
#include <tuple>

#include "broker/drivers/share_state_wire.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

constexpr std::size_t kStateJobsMax = 100'000;
// Each job has a copy of its group id. Longer ids than usual share a limit of their own.
constexpr std::size_t kUsualGroupIdBytes = 255;
constexpr std::size_t kLongGroupIdBytesMax = 16 << 20;
constexpr std::size_t kStateItemsPerRequest = 10'000;  // share partitions and their batches
constexpr Duration kStateRetryPause = 100ms;
constexpr Duration kStateRetriesEndAfter = 15s;
constexpr Duration kStateRequestTimeout = 10s;
constexpr Duration kStateCreationPause = 1s;

std::size_t long_id_bytes(const share_state::Request& request) {
    const std::size_t bytes = request.key.group_id.size();
    return bytes > kUsualGroupIdBytes ? bytes : 0;
}

}  // namespace

ShareStateClient::ShareStateClient(const Peers& peers, const controller::MetadataCache& metadata,
                                   ShareStateService& local, std::function<void()> create_topic)
    : x_loop(peers.runtime.loop),
      x_own_id(peers.own_id),
      x_metadata(metadata),
      x_local(local),
      x_create_topic(std::move(create_topic)),
      x_clients(with_timeouts(peers, kStateRequestTimeout), "share-state") {}

void ShareStateClient::submit_while(std::function<bool()> is_wanted, share_state::Request request,
                                    Done done) {
    // Administration of many partitions leaves room for the reads and writes of consumers.
    const bool is_for_consumer = request.operation == share_state::Operation::read ||
                                 request.operation == share_state::Operation::write;
    if (x_open >= (is_for_consumer ? kStateJobsMax : kStateJobsMax / 2) ||
        x_long_id_bytes + long_id_bytes(request) > kLongGroupIdBytesMax) {
        x_loop.post(x_life.guard(
            [done = std::move(done)] { done({ErrorCode::coordinator_not_available}); }));
        return;
    }
    ++x_open;
    x_long_id_bytes += long_id_bytes(request);
    enqueue(std::make_shared<Job>(
        Job{std::move(request), std::move(done), x_loop.now(), std::move(is_wanted)}));
}

void ShareStateClient::enqueue(std::shared_ptr<Job> job) {
    if (x_due.empty()) {
        x_loop.post(x_life.guard([this] { dispatch(); }));
    }
    x_due.push_back(std::move(job));
}

void ShareStateClient::dispatch() {
    Jobs due;
    for (std::shared_ptr<Job>& job : std::exchange(x_due, {})) {
        if (!job->is_wanted || job->is_wanted()) {
            due.push_back(std::move(job));
        } else {
            finish(*job, {ErrorCode::not_coordinator});
        }
    }
    if (!due.empty() && x_metadata.topic(kafka::kShareTopic) == nullptr) {
        wait_for_topic(due);
        return;
    }
    struct Batch {
        Jobs jobs;
        std::size_t items = 0;
    };
    std::map<std::tuple<std::int32_t, share_state::Operation, std::string_view>, Batch> batches;
    for (const std::shared_ptr<Job>& job : due) {
        const share_state::Request& request = job->request;
        const controller::CachedPartition* partition =
            x_metadata.partition(kafka::kShareTopic, x_local.partition_of(request.key));
        const std::int32_t leader = partition == nullptr ? -1 : partition->leader;
        if (leader == x_own_id) {
            x_local.submit(request, x_life.guard([this, job](share_state::Outcome outcome) {
                settle(job, std::move(outcome));
            }));
            continue;
        }
        Batch& batch = batches[{leader, request.operation, request.key.group_id}];
        if (batch.items >= kStateItemsPerRequest) {
            transmit(leader, std::exchange(batch, {}).jobs);
        }
        batch.jobs.push_back(job);
        batch.items += 1 + request.state.batches.size();
    }
    for (auto& [to, batch] : batches) {
        transmit(std::get<0>(to), std::move(batch.jobs));
    }
}

void ShareStateClient::wait_for_topic(const Jobs& jobs) {
    // A broker that knows no brokers has not been told the topics yet.
    if (x_loop.now() >= x_next_creation && !x_metadata.all_brokers().empty()) {
        x_create_topic();
        x_next_creation = x_loop.now() + kStateCreationPause;
    }
    for (const std::shared_ptr<Job>& job : jobs) {
        settle(job, {ErrorCode::coordinator_not_available});
    }
}

void ShareStateClient::transmit(std::int32_t broker_id, Jobs jobs) {
    kafka::Client* client = x_clients.find(broker_id);
    const auto requests = to_vector<const share_state::Request*>(
        jobs, [](const std::shared_ptr<Job>& job) { return &job->request; });
    auto answered = [this, jobs = std::move(jobs)](std::vector<share_state::Outcome> outcomes) {
        outcomes.resize(jobs.size(), {ErrorCode::coordinator_not_available});
        for (std::size_t i = 0; i < jobs.size(); ++i) {
            settle(jobs[i], std::move(outcomes[i]));
        }
    };
    if (client == nullptr) {
        answered({});
    } else {
        send_share_state(*client, requests, std::move(answered));
    }
}

void ShareStateClient::settle(const std::shared_ptr<Job>& job, share_state::Outcome outcome) {
    const ErrorCode error = outcome.error;
    const share_state::Key& key = job->request.key;
    // The coordinator's broker may learn of a new topic later than this one.
    const bool is_transient =
        error == ErrorCode::not_coordinator || error == ErrorCode::coordinator_not_available ||
        error == ErrorCode::coordinator_load_in_progress ||
        (error == ErrorCode::unknown_topic_or_partition && x_local.is_known(key));
    if (is_transient && x_loop.now() - job->submitted_at < kStateRetriesEndAfter) {
        if (x_postponed.empty()) {
            x_loop.run_after(kStateRetryPause, x_life.guard([this] {
                for (std::shared_ptr<Job>& again : std::exchange(x_postponed, {})) {
                    enqueue(std::move(again));
                }
            }));
        }
        x_postponed.push_back(job);
        return;
    }
    if (is_transient || error == ErrorCode::cluster_authorization_failed) {
        log_limited(LogLevel::warning, "broker", x_loop.now(),
                    "the share coordinator of {:.300} does not serve this broker: {}; check the "
                    "leader and the ISR of {}-{}",
                    key.to_string(), name_of(error), kafka::kShareTopic, x_local.partition_of(key));
        outcome.error = ErrorCode::coordinator_not_available;
    }
    finish(*job, std::move(outcome));
}

void ShareStateClient::finish(const Job& job, share_state::Outcome outcome) {
    --x_open;
    x_long_id_bytes -= long_id_bytes(job.request);
    job.done(std::move(outcome));
}

}  // namespace millrace::broker::api
