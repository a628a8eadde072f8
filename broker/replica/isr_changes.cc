#include "broker/replica/isr_changes.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/log.h"

namespace millrace::broker::replica {

using kafka::ErrorCode;

namespace {

constexpr std::int16_t kVersion = 3;
constexpr Duration kAnswerMax = 10s;
// Keeps the turns short that read the request and its answer.
constexpr std::size_t kProposalsPerRequestMax = 1'000;

// Removes at most kProposalsPerRequestMax neighbours. They begin at a random place, so that proposals that
// are refused again and again do not keep out the others.
template <class Proposals>
Proposals take_some(Proposals& waiting, Random& random) {
    if (waiting.size() <= kProposalsPerRequestMax) {
        return std::exchange(waiting, {});
    }
    Proposals taken;
    auto next =
        std::next(waiting.begin(), static_cast<std::ptrdiff_t>(random.below(waiting.size())));
    while (taken.size() < kProposalsPerRequestMax) {
        next = next == waiting.end() ? waiting.begin() : next;
        taken.insert(waiting.extract(next++));
    }
    return taken;
}

}  // namespace

IsrChanges::IsrChanges(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options)
    : x_runtime(runtime), x_replicas(replicas), x_options(std::move(options)) {}

void IsrChanges::propose(const Partition& partition, const IsrProposal& proposal) {
    if (!proposal.isr.empty()) {
        log_debug("replica", "{}: proposes the ISR {}", partition.id().to_string(),
                  fmt::join(proposal.isr, ","));
    }
    x_waiting.insert_or_assign(
        partition.id(), Waiting{partition.log().topic_id().value_or(kafka::Uuid{}), proposal});
    if (!x_busy) {
        send_at(std::max(x_runtime.loop.now(), x_backoff.until()));
    }
}

void IsrChanges::send_at(Instant when) {
    x_runtime.loop.cancel(x_timer);
    x_timer = x_runtime.loop.run_at(when, x_life.guard([this] { send(); }));
}

void IsrChanges::send() {
    if (x_busy || x_waiting.empty()) {
        return;
    }
    const auto asked = std::make_shared<Proposals>(take_some(x_waiting, x_runtime.loop.random()));
    if (x_client == nullptr) {
        const std::optional<runtime::Endpoint> controller = x_options.controller();
        if (!controller) {
            failed(*asked, "no controller is known");
            return;
        }
        kafka::ClientOptions options = x_options.client;
        options.client_id = fmt::format("broker-{}-alter-partition", x_options.broker_id);
        options.connect_timeout = options.request_timeout = kAnswerMax;
        x_client = std::make_unique<kafka::Client>(x_runtime.loop, x_runtime.network, *controller,
                                                   std::move(options));
    }
    kafka::AlterPartitionRequest request;
    request.broker_id = x_options.broker_id;
    request.broker_epoch = x_options.broker_epoch();
    for (const auto& [id, waiting] : *asked) {
        if (request.topics.empty() || request.topics.back().topic_id != waiting.topic_id) {
            request.topics.emplace_back().topic_id = waiting.topic_id;
        }
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition_index = id.partition.value();
        partition.leader_epoch = waiting.proposal.leader_epoch;
        partition.partition_epoch = waiting.proposal.partition_epoch;
        for (const std::int32_t member : waiting.proposal.isr) {
            partition.new_isr_with_epochs.push_back({member, -1});
        }
    }
    x_busy = true;
    x_client->send<kafka::AlterPartitionRequest>(
        std::move(request), kVersion,
        [this, asked](const Result<kafka::AlterPartitionResponse>& response) {
            answered(*asked, response);
        });
}

void IsrChanges::answered(const Proposals& asked,
                          const Result<kafka::AlterPartitionResponse>& response) {
    x_busy = false;
    if (!response || response->error_code != 0) {
        failed(asked,
               response ? std::string(kafka::name_of(kafka::error_from_wire(response->error_code)))
                        : response.error().message);
        return;
    }
    std::map<std::pair<kafka::Uuid, std::int32_t>, Leader::IsrAnswer> answers;
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            answers[{topic.topic_id, partition.partition_index}] = {
                kafka::error_from_wire(partition.error_code), partition.leader_epoch,
                partition.partition_epoch, partition.isr};
        }
    }
    for (const auto& [id, waiting] : asked) {
        Partition* partition = x_replicas.find(id);
        // The epochs of a topic that was created again meanwhile can be the same.
        if (partition != nullptr &&
            partition->log().topic_id().value_or(kafka::Uuid{}) == waiting.topic_id) {
            // Left out of the answer: it is asked for again.
            partition->isr_answered(waiting.proposal,
                                    value_or(answers, {waiting.topic_id, id.partition.value()},
                                             {.error = ErrorCode::unknown_server_error}));
        }
    }
    const bool is_asked_again = std::ranges::any_of(
        asked, [this](const auto& entry) { return x_waiting.contains(entry.first); });
    if (!is_asked_again) {
        x_backoff.succeeded();
        send_at(x_runtime.loop.now());
        return;
    }
    // The controller is not where the leader is yet.
    x_backoff.failed(x_runtime.loop.now());
    send_at(x_backoff.until());
}

// Another broker may be the controller now; it is looked up again.
void IsrChanges::failed(const Proposals& asked, const std::string& why) {
    log_debug("replica", "the controller did not take {} ISRs: {}", asked.size(), why);
    x_backoff.failed(x_runtime.loop.now());
    // The client may be calling right now.
    x_runtime.loop.post([gone = std::shared_ptr(std::move(x_client))] {});
    x_waiting.insert(asked.begin(), asked.end());  // later proposals stay
    send_at(x_backoff.until());
}

}  // namespace millrace::broker::replica
