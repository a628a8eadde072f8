#include "broker/backup/restore/endings.h"

#include <algorithm>
#include <functional>
#include <ranges>

#include "broker/log/format/batch_records.h"

namespace millrace::broker::backup {
namespace {

constexpr std::size_t kDismissalBatchBytes = 16 << 10;

Status visit_keyed_records(BytesView batches,
                           const std::function<Status(const kafka::Record&)>& visit) {
    Status result;
    while (!batches.empty() && result) {
        const auto header = log::parse_batch_header(batches);
        if (!header || header->size > batches.size()) {
            return fail(Errc::malformed, "a batch ends early");
        }
        if (!header->control()) {
            TRY(log::visit_records(*header, batches.first(header->size), [&](const auto& record) {
                result = record.key ? visit(record) : Status();
                return result.has_value();
            }));
        }
        batches = batches.subspan(header->size);
    }
    return result;
}

}  // namespace

// A coordinator skips a malformed record too, but one of a later version may hide a commit.
Status OpenTransactions::replay(BytesView batches) {
    return visit_keyed_records(batches, [this](const kafka::Record& record) -> Status {
        const auto id = txn::decode_key(*record.key);
        const auto transaction =
            record.value ? txn::decode_value(*record.value) : txn::Transaction();
        if (id && !transaction && transaction.error().code == Errc::unsupported) {
            return fail(transaction.error());
        }
        if (id && transaction && transaction->is_open()) {
            x_open[*id] = *transaction;
        } else if (id && transaction) {
            x_open.erase(*id);
        }
        return {};
    });
}

Status GroupMembers::replay(BytesView batches) {
    return visit_keyed_records(batches, [this](const kafka::Record& record) {
        const auto key = group::decode_key(*record.key).value_or(group::UnknownKey());
        if (const auto* classic = std::get_if<group::GroupKey>(&key)) {
            x_classic.erase(classic->group_id);
            auto value = group::decode_group_value(record.value.value_or(BytesView()));
            if (value && !value->members.empty()) {
                value->members.clear();
                x_classic.emplace(classic->group_id, *std::move(value));
            }
        } else if (const auto* modern = std::get_if<group::ModernGroupKey>(&key);
                   modern != nullptr && !modern->key.name.empty()) {
            std::set<group::ModernKey>& keys = x_modern[modern->group_id];
            record.value ? (void)keys.insert(modern->key) : (void)keys.erase(modern->key);
        } else if (const auto* offset = std::get_if<group::OffsetKey>(&key);
                   offset != nullptr && x_left_out.contains(offset->at.topic)) {
            x_stale_offsets.insert(*offset);
        }
        return Status();
    });
}

// Kafka's loader wants a member's assignments removed before the member, and expressions last.
std::vector<Bytes> GroupMembers::dismissals(std::int64_t now_millis) const {
    std::vector<Bytes> batches;
    kafka::RecordBatchBuilder builder({});
    const auto add = [&](const Bytes& key, std::optional<BytesView> value) {
        builder.add({.timestamp = now_millis, .key = key, .value = value});
        if (builder.size() >= kDismissalBatchBytes) {
            batches.push_back(std::exchange(builder, kafka::RecordBatchBuilder({})).build());
        }
    };
    for (const group::OffsetKey& key : x_stale_offsets) {
        add(group::encode_offset_key(key), std::nullopt);
    }
    for (auto [id, value] : x_classic) {
        value.generation += value.generation < INT32_MAX ? 1 : 0;
        value.protocol = value.leader = std::nullopt;
        value.current_state_timestamp = now_millis;
        add(group::encode_group_key(id), group::encode_group_value(value));
    }
    for (const auto& [id, keys] : x_modern) {
        for (const bool is_regex : {false, true}) {
            for (const group::ModernKey& key : keys | std::views::reverse) {
                if ((key.type == group::kConsumerRegexRecord) == is_regex) {
                    add(group::encode_modern_key(id, key), std::nullopt);
                }
            }
        }
    }
    if (!builder.empty()) {
        batches.push_back(builder.build());
    }
    return batches;
}

Status TopicOffsets::replay(BytesView batches) {
    while (!batches.empty()) {
        const auto header = log::parse_batch_header(batches);
        if (!header || header->size > batches.size()) {
            return fail(Errc::malformed, "a batch ends early");
        }
        const BytesView batch = batches.first(header->size);
        batches = batches.subspan(header->size);
        if (const auto marker = header->control() ? log::parse_marker(batch) : std::nullopt) {
            end_transaction(header->producer_id, marker->commit);
        }
        const auto take = [&](const kafka::Record& record) {
            const auto key = group::decode_key(*record.key).value_or(group::UnknownKey());
            const auto* own = std::get_if<group::OffsetKey>(&key);
            if (own == nullptr || own->at.topic != x_topic) {
                return Status();
            }
            Commits& into = header->transactional() ? x_pending[header->producer_id] : x_committed;
            if (!record.value) {
                into[*own] = {++x_position};
            } else if (const auto value = group::decode_offset_value(*record.value)) {
                into[*own] = {++x_position, value->offset, value->metadata};
            }
            return Status();
        };
        TRY(visit_keyed_records(batch, take));
    }
    return {};
}

void TopicOffsets::end_transaction(std::int64_t producer_id, bool is_committed) {
    for (const auto& [key, commit] : x_pending[producer_id]) {
        if (is_committed && x_committed[key].position < commit.position) {
            x_committed[key] = commit;
        }
    }
    x_pending.erase(producer_id);
}

AppendSlice first_append(BytesView batches, std::size_t bytes_max) {
    const std::int64_t base = log::parse_batch_header(batches).value().base_offset;
    AppendSlice slice;
    while (slice.size < batches.size()) {
        const log::BatchHeader next = log::parse_batch_header(batches.subspan(slice.size)).value();
        if (slice.size > 0 &&
            (slice.size + next.size > bytes_max || next.last_offset() - base > INT32_MAX)) {
            break;
        }
        slice = {slice.size + next.size, next.next_offset()};
    }
    return slice;
}

Bytes retire_producers(BytesView batches) {
    Bytes copy(batches.begin(), batches.end());
    for (std::span<std::byte> left = copy; !left.empty();) {
        const log::BatchHeader header = log::parse_batch_header(left).value();
        if (header.has_producer()) {
            kafka::set_producer(left.first(header.size),
                                kafka::ProducerId(retired_id(header.producer_id)),
                                kafka::ProducerEpoch(header.producer_epoch), header.base_sequence);
        }
        left = left.subspan(header.size);
    }
    return copy;
}

// The higher epoch keeps a surviving producer out even where transactions are not verified.
std::vector<Bytes> ending_markers(const log::ProducerState& producers, std::int64_t end_offset,
                                  const std::set<std::int64_t>& committed,
                                  std::int64_t now_millis) {
    std::vector<Bytes> markers;
    for (const auto& [id, producer] : producers.producers()) {
        if (producer.transaction_first_offset.value_or(end_offset) < end_offset) {
            const auto epoch = static_cast<std::int16_t>(std::min(producer.epoch + 1, INT16_MAX));
            markers.push_back(kafka::end_transaction_batch(
                {.producer_id = kafka::ProducerId(id),
                 .producer_epoch = kafka::ProducerEpoch(epoch),
                 .coordinator_epoch =
                     kafka::CoordinatorEpoch(std::max(producer.coordinator_epoch, 0)),
                 .commit = committed.contains(id),
                 .timestamp = now_millis}));
        }
    }
    return markers;
}

}  // namespace millrace::broker::backup
