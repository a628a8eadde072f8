// The base of simulated clients that send one request at a time and handle every failure themselves.
#pragma once

#include <fmt/format.h>

#include <functional>
#include <string>
#include <utility>

#include "tests/sim/kafka_workload.h"

namespace millrace::sim {

// The error at the top of a response, or else the first error of one of its partitions.
template <class Response>
kafka::ErrorCode first_error_in(const Response& response) {
    kafka::ErrorCode error = kafka::top_error(response);
    if constexpr (requires { response.topics; }) {
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                if (error == kafka::ErrorCode::none) {
                    error = kafka::top_error(partition);
                }
            }
        }
    }
    return error;
}

class CallerProgram : public Program {
 public:
    CallerProgram(const runtime::Runtime& runtime, World& world, const std::string& name,
                  KafkaWorkload& workload)
        : x_loop(runtime.loop),
          x_random(runtime.loop.random()),
          x_world(world),
          x_name(name),
          x_workload(workload),
          x_cluster(runtime.loop, runtime.network, workload.bootstrap, cluster_options(name)) {}

    Status start() override {
        find_topic();
        return {};
    }

 protected:
    using Step = std::function<void()>;
    // Stands for a lost response and for every retriable error: the request may have had its effect.
    static constexpr kafka::ErrorCode kUnanswered = kafka::ErrorCode::network_exception;

    // Runs once the topic exists and x_topic_id is known.
    virtual void begin() = 0;

    // Sends the request once. The response is empty with kUnanswered.
    template <class Request>
    void ask(const kafka::Target& target, Request request, std::int16_t version,
             std::function<void(kafka::ErrorCode, const kafka::ResponseOf<Request>&)> then) {
        using Response = kafka::ResponseOf<Request>;
        auto answered = [this, then = std::move(then)](const Result<Response>& response) {
            const kafka::ErrorCode error = response ? first_error_in(*response) : kUnanswered;
            x_world.note(x_name, kafka::name_of(kafka::ApiKey{Request::kApiKey}),
                         response ? std::string(kafka::name_of(error)) : response.error().message);
            then(error, response.value_or(Response{}));
        };
        x_cluster.call<Request>(target, std::move(request), std::move(answered),
                                {.versions = {version, version},
                                 .error_of = first_error_in<Response>,
                                 .retries_most = 0});
    }

    void after_up_to(std::int64_t millis, Step step) {
        x_loop.run_after(std::chrono::microseconds(x_random.between(millis * 100, millis * 1'000)),
                         std::move(step));
    }

    void refresh(Step then) {
        x_cluster.refresh(std::vector{std::string(kTopic)},
                          [then = std::move(then)](const Status&) { then(); });
    }

    // A real client would end with this error.
    void report_fatal(std::string_view api, kafka::ErrorCode error) {
        x_world.violation(fmt::format("{} of {} got {}", api, x_name, kafka::name_of(error)));
    }

    runtime::Loop& x_loop;
    Random& x_random;
    World& x_world;
    std::string x_name;
    KafkaWorkload& x_workload;
    kafka::ClusterClient x_cluster;
    kafka::Uuid x_topic_id;

 private:
    void find_topic() {
        const kafka::ClusterView::Topic* topic = x_cluster.view().topic(std::string(kTopic));
        if (x_workload.prepared && topic != nullptr && !topic->id.is_zero()) {
            x_topic_id = topic->id;
            begin();
        } else {
            after_up_to(300, [this] { refresh([this] { find_topic(); }); });
        }
    }
};

}  // namespace millrace::sim
