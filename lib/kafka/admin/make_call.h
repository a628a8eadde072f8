// How the calls of this module are made from requests and responses.
#pragma once

#include <set>
#include <type_traits>

#include "lib/base/collections.h"
#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

// The refusal in a response, or in a row of one.
Status check_row(const auto& row) {
    if constexpr (requires { row.error_message; }) {
        return check_code(row.error_code, row.error_message);
    } else {
        return check_code(to_wire(top_error(row)));
    }
}

// `read` gets only responses without an error at their top.
template <class T, class Request, class Read>
Call<T> make_call(Target target, Request request, Read read) {
    Envelope envelope{
        .key = static_cast<ApiKey>(Request::kApiKey),
        .versions = {Request::kMinVersion, kDefaultMaxVersion<Request>},
        .encode = [request = std::move(request)](wire::Writer& writer, std::int16_t version) {
            request.encode(writer, version);
        }};
    envelope.target = std::move(target);
    return {std::move(envelope), [read = std::move(read)](RawAnswer& answer) -> Result<T> {
                auto response = TRY(ResponseOf<Request>::decode(answer.body, answer.version));
                TRY(check_row(response));
                return std::invoke(read, std::move(response));
            }};
}

// A call about the items `asked`. `read` returns those that the response has.
template <class Value = void, class Key, class Request, class Read>
Call<Each<Key, Value>> make_each(Target target, Request request, std::vector<Key> asked,
                                 Read read) {
    auto complete = [asked = std::move(asked), read](ResponseOf<Request>&& response) {
        Each<Key, Value> items = read(response);
        if (items.size() < asked.size()) {
            auto answered = to_set<Key>(items, &std::pair<Key, Result<Value>>::first);
            for (const Key& key : asked) {
                if (answered.insert(key).second) {
                    items.emplace_back(key, fail(missing_item()));
                }
            }
        }
        return items;
    };
    return make_call<Each<Key, Value>>(std::move(target), std::move(request), std::move(complete));
}

template <class Value>
Result<Value> value_in(auto& row, const auto& value_of) {
    TRY(check_row(row));
    if constexpr (std::is_void_v<Value>) {
        return {};
    } else {
        return std::invoke(value_of, std::move(row));
    }
}

template <class Value = void, class Key = std::string, class ValueOf = std::identity>
Each<Key, Value> each_row(auto& rows, auto key_of, ValueOf value_of = {}) {
    Each<Key, Value> items;
    for (auto& row : rows) {
        Key key = std::invoke(key_of, row);
        items.emplace_back(std::move(key), value_in<Value>(row, value_of));
    }
    return items;
}

// The messages have three names for this field.
auto& topic_name_in(auto& row) {
    if constexpr (requires { row.name; }) {
        return row.name;
    } else if constexpr (requires { row.topic_name; }) {
        return row.topic_name;
    } else {
        return row.topic;
    }
}

template <class Value = void, class ValueOf = std::identity>
Each<TopicPartition, Value> each_partition(auto& topics, ValueOf value_of = {}) {
    Each<TopicPartition, Value> items;
    for (auto& topic : topics) {
        for (auto& row : topic.partitions) {
            TopicPartition at{topic_name_in(topic), PartitionId(row.partition_index)};
            items.emplace_back(std::move(at), value_in<Value>(row, value_of));
        }
    }
    return items;
}

// The list in a request to which the partition is added. Those of a topic must follow each other.
auto& partitions_for(auto& topics, const TopicPartition& at) {
    if (topics.empty() || topic_name_in(topics.back()) != at.topic) {
        topic_name_in(topics.emplace_back()) = at.topic;
    }
    return topics.back().partitions;
}

}  // namespace millrace::kafka::admin
