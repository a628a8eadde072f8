// Offsets and lag of the groups that this broker coordinates, under the names of kafka-exporter. The high watermarks are asked of the
// leaders (ListOffsets) for each scrape: figures from two scrapes would differ by all that was produced in between.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "broker/group/coordinator.h"
#include "lib/kafka/client/client.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

class GroupLag {
 public:
    using AddressOf = std::function<std::optional<runtime::Endpoint>(std::int32_t broker_id)>;
    // All references outlive it. client is what connections start from.
    GroupLag(runtime::Loop& loop, runtime::Network& network, AddressOf address_of,
             const kafka::ClientOptions& client)
        : x_loop(loop),
          x_network(network),
          x_address_of(std::move(address_of)),
          x_client_options(client) {}

    // Notes the committed offsets and asks their leaders; one collection at a time. then runs when all have answered or timed out, at
    // once when there is nobody to ask.
    void collect(const api::Services& services, std::function<void()> then);
    // Writes and forgets what was collected. A partition whose leader has not answered has no lag.
    void write(runtime::MetricText& out);

 private:
    struct Offset {
        std::string labels;
        std::int64_t committed = 0;
        const std::int64_t* high_watermark = nullptr;
    };
    struct Members {
        std::string label;  // of the group
        group::GroupType type{};
        std::size_t count = 0;
    };
    using Positions = std::vector<std::pair<kafka::TopicPartition, std::int64_t>>;
    struct Collected {
        std::vector<Members> members;
        std::vector<Offset> offsets;
        std::map<kafka::TopicPartition, std::int64_t> high_watermarks;  // -1: not known
        std::size_t text_bytes = 0;  // an estimate of what write() will add
        std::size_t omitted_groups = 0;
    };

    void note_groups(const api::Services& services);
    // summary is null for a share group whose members another broker coordinates.
    void note(const std::string& id, const group::GroupSummary* summary,
              const Positions& positions);
    void ask(std::int32_t leader, kafka::ListOffsetsRequest request);
    void take(const kafka::ListOffsetsResponse& response);
    void finish_one();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    AddressOf x_address_of;
    const kafka::ClientOptions& x_client_options;
    Collected x_collected;
    std::size_t x_open = 0;
    std::function<void()> x_then;
    std::map<std::int32_t, std::unique_ptr<kafka::Client>> x_clients;  // by broker
};

}  // namespace millrace::broker::server
