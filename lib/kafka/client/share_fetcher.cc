#include "lib/kafka/client/share_fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lib/kafka/client/membership.h"
#include "lib/kafka/message_set.h"

namespace millrace::kafka {
namespace {

constexpr std::int32_t kClosingEpoch = -1;
constexpr std::int16_t kFirstWithAcquireMode = 2;
constexpr Duration kShareRefreshDelay = 200ms;

// The leader answers with a fenced state epoch after the offsets of the group were reset.
bool is_final_for_share_fetch(ErrorCode code) {
    return !is_retriable(code) && code != ErrorCode::fenced_state_epoch &&
           code != ErrorCode::unknown_server_error;
}

std::string text_of_code(std::int16_t code, const std::optional<std::string>& message) {
    return message && !message->empty() ? *message : std::string(message_of(error_from_wire(code)));
}

std::vector<ShareRequestTopic> request_topics(
    std::map<TopicIdPartition, std::vector<AcknowledgementBatch>> partitions) {
    std::vector<ShareRequestTopic> topics;
    for (auto& [id, batches] : partitions) {
        entry_for(topics, id.topic_id)
            .partitions.push_back({id.partition.value(), std::move(batches)});
    }
    return topics;
}

}  // namespace

ShareFetcher::ShareFetcher(runtime::Loop& loop, ClusterClient& cluster, ShareOptions options,
                           FetchOptions fetch, Events events)
    : x_loop(loop),
      x_cluster(cluster),
      x_options(std::move(options)),
      x_fetch(fetch),
      x_events(std::move(events)),
      x_member_id(Uuid::make(loop.random()).to_string()) {}

void ShareFetcher::assign(std::vector<std::string> topics, std::set<TopicIdPartition> partitions) {
    x_topics = std::move(topics);
    x_partitions = std::move(partitions);
    pump_later();
}

void ShareFetcher::close(runtime::Task then) {
    x_is_stopped = true;
    x_on_closed = std::move(then);
    pump_later();
}

void ShareFetcher::pump_later() {
    if (!std::exchange(x_is_pump_scheduled, true)) {
        x_loop.post([this] {
            x_is_pump_scheduled = false;
            pump();
        });
    }
}

// Starts the next request of every idle session.
void ShareFetcher::pump() {
    std::map<BrokerId, std::set<TopicIdPartition>> by_leader;
    if (x_is_stopped) {
        x_partitions.clear();
    }
    for (const TopicIdPartition& id : x_partitions) {
        const std::string* const topic = x_cluster.view().name_of(id.topic_id);
        const BrokerId leader =
            topic == nullptr ? kNoBroker : x_cluster.view().leader({*topic, id.partition});
        if (x_cluster.connection(leader) == nullptr) {
            refresh_later();
        } else {
            by_leader[leader].insert(id);
            x_sessions.try_emplace(leader);
        }
    }
    for (auto next = x_sessions.begin(); next != x_sessions.end();) {
        auto& [broker, session] = *next++;
        const std::set<TopicIdPartition>& wanted = by_leader[broker];
        Client* const client = x_cluster.connection(broker);
        // In a fetch, the acknowledgements of a partition would also acquire more of its records.
        const bool has_unwanted = std::ranges::any_of(
            session.unsent, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
        if (session.is_busy) {
            continue;
        }
        if (client == nullptr || (wanted.empty() && session.epoch == 0)) {
            if (!session.unsent.empty()) {
                x_events.on_unacknowledged(fmt::format("broker {} is gone", broker.value()));
            }
            x_sessions.erase(BrokerId(broker));
        } else if (wanted.empty() || has_unwanted) {
            acknowledge(broker, *client, wanted.empty());
        } else if (!session.has_failed) {
            fetch(broker, *client, wanted);
        }
    }
    if (x_sessions.empty() && x_on_closed != nullptr) {
        std::exchange(x_on_closed, nullptr)();
    }
}

void ShareFetcher::fetch(BrokerId broker, Client& client,
                         const std::set<TopicIdPartition>& wanted) {
    Session& session = x_sessions.at(broker);
    const bool has_batches = !session.unsent.empty();
    ShareFetchRequest request{
        .group_id = x_options.group,
        .member_id = x_member_id,
        .share_session_epoch = session.epoch,
        .max_wait_ms = x_fetch.max_wait_ms,
        .min_bytes = x_fetch.min_bytes,
        .max_bytes = x_fetch.max_bytes,
        .max_records = x_options.max_records,
        .batch_size = x_options.max_records,
        .share_acquire_mode = static_cast<std::int8_t>(x_options.is_limit_exact)};
    for (const TopicIdPartition& id : wanted) {
        if (session.partitions.erase(id) == 0) {
            session.unsent.try_emplace(id);  // adds the partition to the session
        }
    }
    for (const TopicIdPartition& id : std::exchange(session.partitions, wanted)) {
        entry_for(request.forgotten_topics_data, id.topic_id)
            .partitions.push_back(id.partition.value());
    }
    request.topics = request_topics(std::exchange(session.unsent, {}));
    session.is_busy = true;
    const VersionRange versions{
        x_options.is_limit_exact ? kFirstWithAcquireMode : ShareFetchRequest::kMinVersion,
        kFirstWithAcquireMode};
    client.send(std::move(request), versions,
                [this, broker, has_batches](const Result<ShareFetchResponse>& response) {
                    if (end_request(broker, response, has_batches)) {
                        take(x_sessions.at(broker), *response);
                    }
                });
}

void ShareFetcher::acknowledge(BrokerId broker, Client& client, bool closes) {
    Session& session = x_sessions.at(broker);
    const bool has_batches = !session.unsent.empty();
    ShareAcknowledgeRequest request{.group_id = x_options.group,
                                    .member_id = x_member_id,
                                    .share_session_epoch = closes ? kClosingEpoch : session.epoch,
                                    .topics = request_topics(std::exchange(session.unsent, {}))};
    session.is_busy = true;
    client.send(std::move(request), [this, broker, has_batches,
                                     closes](const Result<ShareAcknowledgeResponse>& response) {
        if (!end_request(broker, response, has_batches)) {
            return;
        }
        for (const auto& topic : response->responses) {
            for (const auto& partition : topic.partitions) {
                check_acknowledged(partition.error_code, partition.error_message);
            }
        }
        if (closes) {
            x_sessions.erase(broker);
        }
    });
}

// Advances the session and returns true, or starts it again after an error of the whole request.
template <class Response>
bool ShareFetcher::end_request(BrokerId broker, const Result<Response>& response,
                               bool had_batches) {
    pump_later();
    Session& session = x_sessions.at(broker);
    if (response && response->error_code == 0) {
        session.is_busy = false;
        session.epoch = session.epoch == INT32_MAX ? 1 : session.epoch + 1;
        return true;
    }
    session = {};
    const Error error =
        response ? peer_error(Errc::invalid_argument, error_from_wire(response->error_code),
                              text_of_code(response->error_code, response->error_message))
                 : response.error();
    if (had_batches) {
        x_events.on_unacknowledged(error.message);
    }
    handle_error(session, error,
                 response ? is_final_for_share_fetch(top_error(*response))
                          : !Client::worth_retrying(error.code));
    return false;
}

void ShareFetcher::take(Session& session, const ShareFetchResponse& response) {
    for (const auto& topic : response.responses) {
        const std::string* const name = x_cluster.view().name_of(topic.topic_id);
        for (const auto& partition : topic.partitions) {
            const TopicPartition of{name == nullptr ? topic.topic_id.to_string() : *name,
                                    PartitionId(partition.partition_index)};
            check_acknowledged(partition.acknowledge_error_code,
                               partition.acknowledge_error_message);
            if (partition.error_code != 0) {
                const std::string text =
                    text_of_code(partition.error_code, partition.error_message);
                handle_error(session,
                             peer_error(Errc::invalid_argument, top_error(partition),
                                        of.to_string() + ": " + text),
                             is_final_for_share_fetch(top_error(partition)));
                continue;
            }
            Acknowledgements acknowledgements(partition.acquired_records);
            if (const Status whole = read(of, partition.records.bytes, acknowledgements); !whole) {
                handle_error(session, whole.error(), true);
            }
            if (auto batches = acknowledgements.take(); !batches.empty()) {
                session.unsent[{topic.topic_id, of.partition}] = std::move(batches);
            }
        }
    }
    if (!session.unsent.empty() && !x_events.on_records_end()) {
        session.unsent.clear();
        x_is_stopped = true;
    }
}

// An offset counts as a gap only if a whole batch proves that it has no record.
Status ShareFetcher::read(const TopicPartition& of, BytesView records,
                          Acknowledgements& acknowledgements) {
    while (!records.empty() && !x_is_stopped) {
        const FormatRun run = first_format_run(records);
        records = records.subspan(run.bytes.size());
        MessageSetReader messages(run.is_message_set ? run.bytes : BytesView(), kInflatedBytesMax);
        while (!x_is_stopped && messages.next()) {
            deliver(of, messages.timestamp_type(), messages.record(), acknowledgements);
        }
        TRY(Status(messages.status()));
        BatchReader batches(run.is_message_set ? BytesView() : run.bytes);
        while (!x_is_stopped && batches.next()) {
            const BatchView& batch = batches.batch();
            RecordReader reader = TRY(RecordReader::open(batch, kInflatedBytesMax));
            while (!batch.is_control() && !x_is_stopped && reader.next()) {
                deliver(of, batch.timestamp_type(), reader.record(), acknowledgements);
            }
            TRY(Status(reader.status()));
            if (!x_is_stopped) {
                acknowledgements.advance_to(batch.next_offset().value());
            }
        }
        TRY(Status(batches.status()));
    }
    return {};
}

void ShareFetcher::deliver(const TopicPartition& of, TimestampType type, const Record& record,
                           Acknowledgements& acknowledgements) {
    const auto count = acknowledgements.advance_to(record.offset);
    if (!count) {
        return;
    }
    if (const auto outcome = x_events.on_record(of, type, record, *count)) {
        acknowledgements.acknowledge(*outcome);
    } else {
        x_is_stopped = true;
    }
}

void ShareFetcher::check_acknowledged(std::int16_t code,
                                      const std::optional<std::string>& message) {
    if (code != 0) {
        x_events.on_unacknowledged(text_of_code(code, message));
    }
}

// After an error that may pass, the session waits for fresh metadata, so that it does not spin.
void ShareFetcher::handle_error(Session& session, const Error& error, bool is_final) {
    if (x_is_stopped) {
        return;
    }
    if (is_final) {
        x_is_stopped = true;
        x_events.on_failure(error);
        return;
    }
    session.has_failed = true;
    refresh_later();
}

void ShareFetcher::refresh_later() {
    if (std::exchange(x_is_refreshing, true)) {
        return;
    }
    x_loop.run_after(kShareRefreshDelay, [this] {
        x_cluster.refresh(x_topics, [this](const Status&) {
            x_is_refreshing = false;
            for (auto& [broker, session] : x_sessions) {
                session.has_failed = false;
            }
            pump_later();
        });
    });
}

}  // namespace millrace::kafka
