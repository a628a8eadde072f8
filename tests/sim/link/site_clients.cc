#include "tests/sim/link/site_clients.h"

#include <fmt/format.h>

#include "lib/kafka/groups.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "lib/kafka/transactions.h"
#include "tests/sim/kafka_caller.h"

namespace millrace::sim::link {

namespace {

using kafka::ErrorCode;

constexpr std::uint64_t kTableKeys = 12;

template <class Response>
ErrorCode client_error(const Response& response) {
    if constexpr (requires { response.results_by_topic_v3_and_below; }) {
        return kafka::error_from_wire(response.results_by_topic_v3_and_below.at(0)
                                          .results_by_partition.at(0)
                                          .partition_error_code);
    } else {
        return first_error_in(response);
    }
}

// Has one request in flight at a time.
class SiteClient : public Program {
 public:
    SiteClient(const runtime::Runtime& runtime, World& world, Site& site, const std::string& name)
        : x_loop(runtime.loop),
          x_random(runtime.loop.random()),
          x_world(world),
          x_site(site),
          x_workload(site.workload()),
          x_name(name),
          x_cluster(runtime.loop, runtime.network, site.bootstrap(), cluster_options(name)) {
        x_workload.busy.insert(x_name);
    }

 protected:
    // Stands for a lost response and for every retriable error: the request may have had its effect.
    static constexpr ErrorCode kUnanswered = ErrorCode::network_exception;

    template <class Request>
    void ask(const kafka::Target& target, Request request, std::int16_t version,
             std::function<void(ErrorCode, const kafka::ResponseOf<Request>&)> then) {
        using Response = kafka::ResponseOf<Request>;
        auto answered = [this, then = std::move(then)](const Result<Response>& response) {
            const ErrorCode error = response ? client_error(*response) : kUnanswered;
            x_world.note(x_name, kafka::name_of(kafka::ApiKey{Request::kApiKey}),
                         response ? std::string(kafka::name_of(error)) : response.error().message);
            then(error, response.value_or(Response{}));
        };
        x_cluster.call<Request>(target, std::move(request), std::move(answered),
                                {.versions = {version, version},
                                 .error_of = client_error<Response>,
                                 .retries_most = 0});
    }

    void after_up_to(std::int64_t millis, std::function<void()> step) {
        x_loop.run_after(std::chrono::microseconds(x_random.between(millis * 100, millis * 1'000)),
                         std::move(step));
    }

    // Runs the step after a pause, and not before the site is writing.
    void when_writing(std::int64_t pause_millis, const std::function<void()>& step) {
        x_workload.busy.erase(x_name);
        after_up_to(pause_millis, [this, step] {
            if (x_workload.is_writing) {
                x_workload.busy.insert(x_name);
                step();
            } else {
                when_writing(500, step);
            }
        });
    }

    runtime::Loop& x_loop;
    Random& x_random;
    World& x_world;
    Site& x_site;
    SiteWorkload& x_workload;
    std::string x_name;
    kafka::ClusterClient x_cluster;
};

class SiteWriter : public SiteClient {
 public:
    using SiteClient::SiteClient;

 protected:
    struct Batch {
        Place place;
        std::vector<Entry> entries;
        Bytes bytes;
        std::shared_ptr<const Fate> fate;
    };

    void take_id(std::int64_t id, std::int16_t epoch) {
        x_workload.producer_ids.insert(id);
        x_producer_id = id;
        x_epoch = epoch;
        x_sequences.clear();
    }

    Place draw_partition(const std::string& topic) {
        return {topic, static_cast<std::int32_t>(
                           x_random.between(0, x_workload.partition_counts.at(topic) - 1))};
    }

    void build(const Place& place, std::shared_ptr<const Fate> fate) {
        kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(x_producer_id),
                                           .producer_epoch = kafka::ProducerEpoch(x_epoch),
                                           .base_sequence = x_sequences[place],
                                           .transactional = fate != nullptr});
        std::vector<Entry> entries(1 + x_random.below(3));
        for (Entry& entry : entries) {
            entry.key = fmt::format("key-{}", x_random.below(kTableKeys));
            kafka::Record record{.timestamp = x_loop.wall_now().millis, .key = as_bytes(entry.key)};
            if (place.topic != kTable || x_random.chance(0.8)) {
                entry.value = fmt::format("{}.{}", x_site.name(), ++x_workload.values);
                record.value = as_bytes(*entry.value);
            }
            builder.add(record);
        }
        x_batch = {place, std::move(entries), builder.build(), std::move(fate)};
    }

    // Sends the batch that was built last.
    void produce(std::optional<std::string> transactional_id, std::function<void(ErrorCode)> then) {
        kafka::ProduceRequest request{
            .transactional_id = std::move(transactional_id), .acks = -1, .timeout_ms = 5'000};
        request.topics.push_back(
            {.name = x_batch.place.topic,
             .partitions = {{x_batch.place.partition, kafka::Records{.bytes = x_batch.bytes}}}});
        ask<kafka::ProduceRequest>(
            x_batch.place.leader(), std::move(request), 9,
            [this, was_mirror = x_workload.is_mirror, then = std::move(then)](
                ErrorCode error, const kafka::ProduceResponse& response) {
                if (error == ErrorCode::none) {
                    take_acknowledgement(response.topics[0].partitions[0].base_offset, was_mirror);
                }
                x_workload.refusals += error == ErrorCode::policy_violation ? 1 : 0;
                then(error);
            });
    }

    std::int64_t x_producer_id = -1;
    std::int16_t x_epoch = -1;

 private:
    void take_acknowledgement(std::int64_t offset, bool was_mirror) {
        if (was_mirror && x_workload.is_mirror) {
            x_world.violation(fmt::format("the mirror {} of {} accepted a write at offset {}",
                                          x_batch.place.to_string(), x_site.name(), offset));
        }
        for (const Entry& entry : x_batch.entries) {
            x_workload.acknowledged.push_back({x_batch.place, offset++, entry, x_batch.fate});
            ++x_sequences[x_batch.place];
            ++x_workload.records;
        }
        x_workload.latest_ends[x_batch.place] = offset;
    }

    std::map<Place, std::int32_t> x_sequences;  // the next of each partition
    Batch x_batch;
};

class IdempotentWriter : public SiteWriter {
 public:
    using SiteWriter::SiteWriter;

    Status start() override {
        if (x_workload.foreign_ids.empty()) {
            ask_for_id();
        } else {
            take_id(x_workload.foreign_ids.back(), 0);
            x_workload.foreign_ids.pop_back();
            plan();
        }
        return {};
    }

 private:
    void ask_for_id() {
        ask<kafka::InitProducerIdRequest>(
            kafka::AnyBroker{}, {.transactional_id = std::nullopt}, 4,
            [this](ErrorCode error, const kafka::InitProducerIdResponse& response) {
                if (error == ErrorCode::none) {
                    take_id(response.producer_id, response.producer_epoch);
                    plan();
                } else {
                    after_up_to(500, [this] { ask_for_id(); });
                }
            });
    }

    void plan() {
        when_writing(x_workload.is_mirror ? 800 : 250, [this] {
            const auto& topics = x_workload.partition_counts;
            const auto topic =
                std::next(topics.begin(), x_random.between(0, std::ssize(topics) - 1));
            build(draw_partition(topic->first), nullptr);
            send(true);
        });
    }

    // A batch that no broker can have stored is given up, so that other partitions are tried too.
    void send(bool is_first_attempt) {
        produce(std::nullopt, [this, is_first_attempt](ErrorCode error) {
            if (error == ErrorCode::none ||
                (error == ErrorCode::policy_violation && is_first_attempt)) {
                plan();
            } else {
                after_up_to(x_workload.is_mirror ? 800 : 250, [this] { send(false); });
            }
        });
    }
};

class TransactionalWriter : public SiteWriter {
 public:
    using SiteWriter::SiteWriter;

    Status start() override {
        initialize();
        return {};
    }

 private:
    static constexpr std::int32_t kTimeoutMillis = 5'000;

    kafka::Target coordinator() const {
        return kafka::CoordinatorOf{kafka::CoordinatorType::transaction, x_name};
    }

    // Ends the open transaction, and fences the requests that are still on their way.
    void initialize() {
        ask<kafka::InitProducerIdRequest>(
            coordinator(), {.transactional_id = x_name, .transaction_timeout_ms = kTimeoutMillis},
            4, [this](ErrorCode error, const kafka::InitProducerIdResponse& response) {
                if (!starts_over(error)) {
                    take_id(response.producer_id, response.producer_epoch);
                    plan();
                }
            });
    }

    bool starts_over(ErrorCode error) {
        if (error != ErrorCode::none) {
            after_up_to(x_workload.is_mirror ? 3'000 : 300, [this] { initialize(); });
        }
        return error != ErrorCode::none;
    }

    void plan() {
        when_writing(400, [this] {
            x_fate = std::make_shared<Fate>(Fate::aborted);
            write();
        });
    }

    void write() {
        const Place place = draw_partition(x_random.chance(0.6) ? kLedger : kTable);
        ask<kafka::AddPartitionsToTxnRequest>(
            coordinator(),
            {.v3_and_below_transactional_id = x_name,
             .v3_and_below_producer_id = x_producer_id,
             .v3_and_below_producer_epoch = x_epoch,
             .v3_and_below_topics = {{place.topic, {place.partition}}}},
            3, [this, place](ErrorCode error, const kafka::AddPartitionsToTxnResponse&) {
                if (!starts_over(error)) {
                    build(place, x_fate);
                    produce(x_name, [this](ErrorCode result) { written(result); });
                }
            });
    }

    void written(ErrorCode error) {
        if (starts_over(error)) {
            return;
        }
        if (x_random.chance(0.5)) {
            write();
        } else {
            after_up_to(x_random.chance(0.1) ? 3'000 : 500, [this] { end(); });
        }
    }

    void end() {
        if (!x_workload.is_writing && x_workload.abandons_transaction) {
            x_workload.busy.erase(x_name);
            // A clock that has jumped back would postpone the time-out by up to an hour.
            x_loop.run_after(12s, [this] { initialize(); });
            return;
        }
        const bool commits = x_random.chance(0.7);
        *x_fate = commits ? Fate::unknown : Fate::aborted;
        ask<kafka::EndTxnRequest>(coordinator(), {x_name, x_producer_id, x_epoch, commits}, 3,
                                  [this, commits](ErrorCode error, const kafka::EndTxnResponse&) {
                                      if (starts_over(error)) {
                                          return;
                                      }
                                      *x_fate = commits ? Fate::committed : Fate::aborted;
                                      x_workload.transactions += commits ? 1 : 0;
                                      plan();
                                  });
    }

    std::shared_ptr<Fate> x_fate;
};

class OffsetCommitter : public SiteClient {
 public:
    using SiteClient::SiteClient;

    Status start() override {
        plan();
        return {};
    }

 private:
    void plan() {
        when_writing(600, [this] {
            const auto& ends = x_workload.latest_ends;
            if (ends.empty() || x_workload.is_mirror) {
                plan();
                return;
            }
            const auto chosen = std::next(ends.begin(), x_random.between(0, std::ssize(ends) - 1));
            commit(chosen->first, chosen->second);
        });
    }

    void commit(const Place& place, std::int64_t offset) {
        kafka::OffsetCommitRequest request{.group_id = x_site.group()};
        request.topics.push_back(
            {.name = place.topic,
             .partitions = {{.partition_index = place.partition, .committed_offset = offset}}});
        const bool is_new = x_workload.offsets[place].unanswered.insert(offset).second;
        ask<kafka::OffsetCommitRequest>(
            kafka::CoordinatorOf{kafka::CoordinatorType::group, x_site.group()}, std::move(request),
            8, [this, place, offset, is_new](ErrorCode error, const kafka::OffsetCommitResponse&) {
                if (error == ErrorCode::none) {
                    CommittedOffsets& offsets = x_workload.offsets[place];
                    offsets.acknowledged = offset;
                    if (is_new) {
                        offsets.unanswered.erase(offset);
                    }
                    ++x_workload.commits;
                }
                plan();
            });
    }
};

template <class Client>
MakeProgram site_client(World& world, Site& site, const std::string& name) {
    return [&world, &site, name](const runtime::Runtime& runtime,
                                 const std::function<void(std::string)>&) {
        return std::make_unique<Client>(runtime, world, site, name);
    };
}

}  // namespace

MakeProgram idempotent_writer(World& world, Site& site, const std::string& name) {
    return site_client<IdempotentWriter>(world, site, name);
}

MakeProgram transactional_writer(World& world, Site& site, const std::string& name) {
    return site_client<TransactionalWriter>(world, site, name);
}

MakeProgram offset_committer(World& world, Site& site, const std::string& name) {
    return site_client<OffsetCommitter>(world, site, name);
}

}  // namespace millrace::sim::link
