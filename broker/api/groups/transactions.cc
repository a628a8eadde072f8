// The APIs of transactions, between the wire and the transaction service. InitProducerId is in producer_ids.cc, TxnOffsetCommit in
// group_offsets.cc.
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/transaction_service.h"
#include "lib/java/re2_pattern.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::AddPartitionsToTxnRequest;

constexpr std::int16_t kBatchedFrom = 4;  // the version of AddPartitionsToTxn that brokers send

// AddPartitionsToTxn, AddOffsetsToTxn and EndTxn know PRODUCER_FENCED from version 2 on (KIP-588).
ErrorCode for_version(ErrorCode error, std::int16_t version) {
    return error == ErrorCode::producer_fenced && version < 2 ? ErrorCode::invalid_producer_epoch
                                                              : error;
}

template <class Request>
txn::Sender sender_of(const Request& request) {
    return {request.transactional_id, {request.producer_id, request.producer_epoch}};
}

// For responses that consist of an error code.
template <class Request>
TransactionService::Reply reply_to(const Services& services, const Request& request,
                                   const Call<Request>& call) {
    return
        [call, sink = services.events,
         subject = events::of_transaction(request.transactional_id)](const txn::Respond& outcome) {
            report_refusal(sink, call, subject, outcome.error);
            call.respond({.error_code = wire_code(for_version(outcome.error, call.version()))});
        };
}

using TopicResults = std::vector<kafka::AddPartitionsToTxnTopicResult>;

TopicResults results_of(
    const std::vector<kafka::AddPartitionsToTxnTopic>& topics,
    const std::function<ErrorCode(const std::string&, std::int32_t)>& error_of) {
    TopicResults results;
    for (const auto& topic : topics) {
        results.push_back({.name = topic.name});
        for (const std::int32_t partition : topic.partitions) {
            results.back().results_by_partition.push_back(
                {partition, wire_code(error_of(topic.name, partition))});
        }
    }
    return results;
}

ErrorCode first_error_of(const TopicResults& results) {
    return results.empty() || results[0].results_by_partition.empty()
               ? ErrorCode::none
               : kafka::error_from_wire(results[0].results_by_partition[0].partition_error_code);
}

using TopicNames = std::set<std::string, std::less<>>;

// The topics that a client may not add to its transaction. It never may add an internal one.
TopicNames forbidden_topics(const Access& access,
                            const std::vector<kafka::AddPartitionsToTxnTopic>& topics) {
    TopicNames forbidden;
    for (const auto& topic : topics) {
        if (kafka::is_internal_topic(topic.name) ||
            !access.may_on_topic(AclOperation::write, topic.name)) {
            forbidden.insert(topic.name);
        }
    }
    return forbidden;
}

// Nothing when one of them does not exist.
std::optional<txn::Partitions> existing(const Services& services,
                                        const std::vector<kafka::AddPartitionsToTxnTopic>& topics) {
    txn::Partitions partitions;
    for (const auto& topic : topics) {
        for (const std::int32_t partition : topic.partitions) {
            if (services.metadata.partition(topic.name, partition) == nullptr) {
                return std::nullopt;
            }
            partitions.insert({topic.name, kafka::PartitionId(partition)});
        }
    }
    return partitions;
}

void add_or_verify(Services& services, const AddPartitionsToTxnRequest::Transaction& asked,
                   const TopicNames& forbidden, std::int16_t version,
                   std::function<void(TopicResults)> then) {
    const txn::Sender sender = sender_of(asked);
    std::optional<txn::Partitions> partitions = existing(services, asked.topics);
    if (!partitions || !forbidden.empty()) {
        then(results_of(asked.topics, [&](const std::string& topic, std::int32_t partition) {
            if (forbidden.contains(topic)) {
                return ErrorCode::topic_authorization_failed;
            }
            return services.metadata.partition(topic, partition) == nullptr
                       ? ErrorCode::unknown_topic_or_partition
                       : ErrorCode::operation_not_attempted;
        }));
    } else if (asked.verify_only) {
        std::vector<kafka::AddPartitionsToTxnTopic> distinct;
        txn::group_by_topic(*partitions, distinct);
        then(results_of(distinct, [&](const std::string& topic, std::int32_t partition) {
            const ErrorCode error =
                services.transactions.core().verify(sender, {topic, kafka::PartitionId(partition)});
            // TRANSACTION_ABORTABLE came with version 5.
            return error == ErrorCode::transaction_abortable && version == kBatchedFrom
                       ? ErrorCode::invalid_txn_state
                       : error;
        }));
    } else {
        auto reply = [topics = asked.topics, version,
                      then = std::move(then)](const txn::Respond& outcome) {
            then(results_of(topics, [&](const std::string&, std::int32_t) {
                return for_version(outcome.error, version);
            }));
        };
        services.transactions.add_partitions(
            sender, std::move(*partitions),
            version >= kBatchedFrom ? txn::kVersion2 : std::int8_t{0}, std::move(reply));
    }
}

// The request takes its turn behind the markers of the last transaction, so that neither a retry
// nor an abort costs the producer its back-off.
void end_and_bump(Services& services, const txn::EndRequest& request,
                  const Call<kafka::EndTxnRequest>& call) {
    const auto reply = [call, sink = services.events,
                        subject = events::of_transaction(request.sender.transactional_id)](
                           const txn::Respond& outcome) {
        report_refusal(sink, call, subject, outcome.error);
        call.respond({.error_code = wire_code(outcome.error),
                      .producer_id = outcome.producer.id,
                      .producer_epoch = outcome.producer.epoch});
    };
    const auto with_id = [&services, request, call, reply](ErrorCode error, std::int64_t id) {
        if (error == ErrorCode::none) {
            end_and_bump(services, {request.sender, request.commit, id}, call);
        } else {
            reply({.error = error});
        }
    };
    services.transactions.in_turn(
        request.sender.transactional_id, [&services, request, reply, with_id] {
            TransactionService& service = services.transactions;
            if (!request.fresh_producer_id && service.core().needs_producer_id(request)) {
                services.cluster.new_producer_id(with_id);
            } else {
                service.perform(service.core().end_and_bump(service.expect(reply), request,
                                                            services.loop.stamp_now()));
            }
        });
}

using MarkerResponse = Gathered<kafka::WriteTxnMarkersRequest>;

// kafka-transactions.sh aborts with the same request as a coordinator, but with another client id.
void report_forced_abort(events::Sink sink, const Call<kafka::WriteTxnMarkersRequest>& call,
                         const txn::Marker& marker, const kafka::TopicPartition& at) {
    constexpr events::Kind kForced{"transaction_aborted", "txn", LogLevel::info,
                                   events::Weight::audit};
    if (!marker.commit && !call.client_id().ends_with("-txn-marker-sender")) {
        sink.emit({.kind = kForced,
                   .subject = events::of_partition(at),
                   .what = "a transaction is aborted by force",
                   .detail = fmt::format("producer id {}", marker.producer.id),
                   .by = call.asker()});
    }
}

// answer is a part of the gathered response that does not move any more.
void write_markers(Services& services, const txn::Marker& marker,
                   const std::shared_ptr<MarkerResponse>& gathered,
                   kafka::WriteTxnMarkersResponse::Marker::Topic& answer) {
    for (auto& partition : answer.partitions) {
        if (marker.producer.id < 0 || marker.producer.epoch < 0) {
            partition.error_code = wire_code(ErrorCode::invalid_request);
        } else if (services.replicas.find(answer.name, partition.partition_index) == nullptr) {
            partition.error_code = wire_code(ErrorCode::unknown_topic_or_partition);
        } else {
            ++gathered->open;
            const kafka::TopicPartition at{answer.name,
                                           kafka::PartitionId(partition.partition_index)};
            services.transactions.write_marker(
                at, marker,
                [gathered, &partition, sink = services.events, marker, at](ErrorCode error) {
                    if (error == ErrorCode::none) {
                        report_forced_abort(sink, gathered->call, marker, at);
                    }
                    partition.error_code = wire_code(error);
                    gathered->finish_one();
                });
        }
    }
}

// Keeps the transactions whose id matches. A complex expression is refused if that could take
// seconds.
void keep_matches(const std::string& expression, kafka::ListTransactionsResponse& response) {
    std::size_t bytes = 0;
    for (const auto& transaction : response.transaction_states) {
        bytes += transaction.transactional_id.size();
    }
    const auto pattern = kafka::Re2Pattern::compile(expression);
    if (!pattern || pattern->is_too_slow_for(bytes)) {
        response = {.error_code = wire_code(ErrorCode::invalid_regular_expression)};
        return;
    }
    std::erase_if(response.transaction_states, [&](const auto& transaction) {
        return !pattern->matches(transaction.transactional_id);
    });
}

void respond_with_matches(Services& services, const Call<kafka::ListTransactionsRequest>& call,
                          const std::string& expression, kafka::ListTransactionsResponse all) {
    const auto response = std::make_shared<kafka::ListTransactionsResponse>(std::move(all));
    const auto respond = [response, call] {
        call.respond(*response);
        call.hold_requests(false);
    };
    call.hold_requests(true);
    if (!services.offload.run_pattern([=] { keep_matches(expression, *response); }, respond)) {
        *response = {.error_code = wire_code(ErrorCode::coordinator_load_in_progress)};
        respond();
    }
}

}  // namespace

void handle_add_partitions_to_txn(Services& services, AddPartitionsToTxnRequest request,
                                  Call<AddPartitionsToTxnRequest> call) {
    if (call.version() < kBatchedFrom) {
        const TopicNames forbidden =
            forbidden_topics(Access(services, call), request.v3_and_below_topics);
        const auto subject = events::of_transaction(request.v3_and_below_transactional_id);
        add_or_verify(services,
                      {.transactional_id = std::move(request.v3_and_below_transactional_id),
                       .producer_id = request.v3_and_below_producer_id,
                       .producer_epoch = request.v3_and_below_producer_epoch,
                       .topics = std::move(request.v3_and_below_topics)},
                      forbidden, call.version(),
                      [call, sink = services.events, subject](TopicResults results) {
                          report_refusal(sink, call, subject, first_error_of(results));
                          call.respond({.results_by_topic_v3_and_below = std::move(results)});
                      });
        return;
    }
    const auto gathered = std::make_shared<Gathered<AddPartitionsToTxnRequest>>(call);
    for (const auto& asked : request.transactions) {
        ++gathered->open;
        add_or_verify(
            services, asked, {}, call.version(),
            [gathered, id = asked.transactional_id](TopicResults results) {
                gathered->response.results_by_transaction.push_back({id, std::move(results)});
                gathered->finish_one();
            });
    }
    gathered->finish_one();
}

void handle_add_offsets_to_txn(Services& services, kafka::AddOffsetsToTxnRequest request,
                               Call<kafka::AddOffsetsToTxnRequest> call) {
    services.transactions.add_partitions(sender_of(request),
                                         {services.groups.partition_of(request.group_id)}, 0,
                                         reply_to(services, request, call));
}

void handle_end_txn(Services& services, kafka::EndTxnRequest request,
                    Call<kafka::EndTxnRequest> call) {
    constexpr std::int16_t kBumpsEpochFrom = 5;
    if (call.version() >= kBumpsEpochFrom) {
        end_and_bump(services, {sender_of(request), request.committed}, call);
        return;
    }
    services.transactions.prolong_wait(request.transactional_id);
    TransactionService& service = services.transactions;
    service.perform(service.core().end(service.expect(reply_to(services, request, call)),
                                       sender_of(request), request.committed,
                                       services.loop.stamp_now()));
}

void handle_write_txn_markers(Services& services, kafka::WriteTxnMarkersRequest request,
                              Call<kafka::WriteTxnMarkersRequest> call) {
    const auto gathered = std::make_shared<MarkerResponse>(call);
    gathered->response.markers.reserve(request.markers.size());
    for (const auto& asked : request.markers) {
        const txn::Marker marker{{asked.producer_id, asked.producer_epoch},
                                 asked.coordinator_epoch,
                                 asked.transaction_result,
                                 asked.transaction_version};
        auto& answers = gathered->response.markers.emplace_back();
        answers.producer_id = asked.producer_id;
        answers.topics.reserve(asked.topics.size());
        for (const auto& topic : asked.topics) {
            answers.topics.push_back({.name = topic.name});
            for (const std::int32_t partition :
                 std::set(topic.partition_indexes.begin(), topic.partition_indexes.end())) {
                answers.topics.back().partitions.push_back({.partition_index = partition});
            }
            write_markers(services, marker, gathered, answers.topics.back());
        }
    }
    gathered->finish_one();
}

void handle_describe_transactions(Services& services, kafka::DescribeTransactionsRequest request,
                                  Call<kafka::DescribeTransactionsRequest> call) {
    kafka::DescribeTransactionsResponse response;
    const Access access(services, call);
    for (const std::string& id :
         std::set(request.transactional_ids.begin(), request.transactional_ids.end())) {
        auto& answer = response.transaction_states.emplace_back();
        answer.transactional_id = id;
        if (!access.may(AclOperation::describe, ResourceType::transactional_id, id)) {
            answer.error_code = wire_code(ErrorCode::transactional_id_authorization_failed);
            continue;
        }
        const auto found = services.transactions.core().describe(id);
        if (!found) {
            answer.error_code = wire_code(found.error());
            continue;
        }
        const txn::Transaction& transaction = **found;
        answer.transaction_state = name_of(transaction.state);
        answer.transaction_timeout_ms = transaction.timeout_ms;
        answer.transaction_start_time_ms = transaction.started_ms;
        answer.producer_id = transaction.producer.id;
        answer.producer_epoch = transaction.producer.epoch;
        txn::group_by_topic(transaction.partitions, answer.topics);
        std::erase_if(answer.topics, [&](const auto& topic) {
            return !access.has(AclOperation::describe, ResourceType::topic, topic.topic);
        });
    }
    call.respond(response);
}

void handle_list_transactions(Services& services, kafka::ListTransactionsRequest request,
                              Call<kafka::ListTransactionsRequest> call) {
    const txn::Coordinator& core = services.transactions.core();
    if (core.is_replaying()) {
        call.respond({.error_code = wire_code(ErrorCode::coordinator_load_in_progress)});
        return;
    }
    const std::string expression = request.transactional_id_pattern.value_or("");
    kafka::ListTransactionsResponse response;
    std::set<txn::State> states;
    for (const std::string& name : request.state_filters) {
        if (const auto state = txn::state_named(name)) {
            states.insert(*state);
        } else {
            response.unknown_state_filters.push_back(name);
        }
    }
    const std::set producers(request.producer_id_filters.begin(),
                             request.producer_id_filters.end());
    const std::int64_t now = services.loop.stamp_now().millis;
    const Access access(services, call);
    core.for_each([&](const std::string& id, const txn::Transaction& transaction) {
        if ((request.state_filters.empty() || states.contains(transaction.state)) &&
            (producers.empty() || producers.contains(transaction.producer.id)) &&
            (request.duration_filter < 0 ||
             transaction.started_ms < now - request.duration_filter) &&
            access.has(AclOperation::describe, ResourceType::transactional_id, id)) {
            response.transaction_states.push_back(
                {id, transaction.producer.id, std::string(name_of(transaction.state))});
        }
    });
    if (expression.empty()) {
        call.respond(response);
    } else {
        respond_with_matches(services, call, expression, std::move(response));
    }
}

}  // namespace millrace::broker::api
