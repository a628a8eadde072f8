// A change of the cluster, a topic or a group: what has happened, why, and who asked for it.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/log.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::events {

// Each weight has its own share of the memory for recent events.
enum class Weight : std::uint8_t {
    change,  // The rate limit may reduce it to a count.
    audit,   // It removes records, offsets or rights as ordered, or may lead to that. No limit.
    loss,    // It removes records or offsets that users may have counted on. No limit.
};

// Kinds are constants of the module that emits them.
struct Kind {
    std::string_view name;       // such as "topic_deleted"; clients may depend on it
    std::string_view component;  // of the log line
    LogLevel level = LogLevel::info;
    Weight weight = Weight::change;
    bool shows_settings = false;  // a client needs DescribeConfigs instead of Describe
};

enum class Scope : std::uint8_t { cluster, topic, group, transaction, token };

// A client sees an event if it may describe the resource of the scope, and the topic if there is one.
struct Subject {
    Scope scope = Scope::cluster;
    std::string name = {};  // the id of a group, transaction or token, or a label like "broker 3"
    std::string topic = {};
    std::int32_t partition = -1;

    auto operator<=>(const Subject&) const = default;
};

Subject of_cluster(std::string label = {});
Subject of_broker(std::int32_t id);
Subject of_topic(std::string topic);
Subject of_partition(const kafka::TopicPartition& partition);
Subject of_group(std::string id, std::string topic = {}, std::int32_t partition = -1);
Subject of_transaction(std::string transactional_id);

// Both texts are empty if the broker has acted on its own.
struct Asker {
    std::string principal = {};  // "User:alice", or a part of the broker such as "link east"
    std::string address = {};
    // If the controller asks, its change must not be written after another election.
    std::optional<std::int32_t> controller_epoch = std::nullopt;

    auto operator<=>(const Asker&) const = default;
};

// Its line is "SUBJECT: WHAT (DETAIL), because WHY; requested by PRINCIPAL from ADDRESS". Events
// that differ only in subject and detail are summarized. The texts may hold any bytes, but no
// secret, and no name of a topic or group other than the subject's.
struct Event {
    Kind kind;
    Subject subject;
    std::string what;
    std::string detail = {};
    std::string why = {};
    Asker by = {};
};

std::string to_string(const Event& event);

class Recorder;

// Passes events to the recorder of a broker, which outlives it. Without one it only logs them.
class Sink {
 public:
    Sink() = default;
    explicit Sink(Recorder& recorder) : x_recorder(&recorder) {}

    // Must be called on the loop.
    void emit(Event event) const;
    // Logs the event before it returns, without summary or limit. Any thread may call it.
    void emit_at_once(Event event) const;

 private:
    Recorder* x_recorder = nullptr;
};

}  // namespace millrace::broker::events
