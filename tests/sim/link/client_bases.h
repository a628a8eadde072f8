// What the clients of a site are built from.
#pragma once

#include <string>

#include "tests/sim/clients/kafka_caller.h"
#include "tests/sim/link/site.h"

namespace millrace::sim::link {

template <class Response>
kafka::ErrorCode client_error(const Response& response) {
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
    static constexpr kafka::ErrorCode kUnanswered = kafka::ErrorCode::network_exception;

    template <class Request>
    void ask(const kafka::Target& target, Request request, std::int16_t version,
             std::function<void(kafka::ErrorCode, const kafka::ResponseOf<Request>&)> then) {
        using Response = kafka::ResponseOf<Request>;
        auto answered = [this, then = std::move(then)](const Result<Response>& response) {
            const kafka::ErrorCode error = response ? client_error(*response) : kUnanswered;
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

// Notes what is acknowledged in the workload of its site.
class SiteWriter : public SiteClient {
 public:
    using SiteClient::SiteClient;

 protected:
    using Step = std::function<void()>;

    // For a producer without transactions. It asks until it has an id.
    void ask_for_id(const Step& then);
    void take_id(std::int64_t id, std::int16_t epoch);
    Place draw_partition(const std::string& topic);
    std::vector<Entry> draw_entries(const Place& place);
    void build(const Place& place, std::vector<Entry> entries, std::shared_ptr<const Fate> fate);
    // Sends the batch that was built last.
    void produce(std::optional<std::string> transactional_id,
                 std::function<void(kafka::ErrorCode)> then);

    std::int64_t x_producer_id = -1;
    std::int16_t x_epoch = -1;

 private:
    struct Batch {
        Place place;
        std::vector<Entry> entries;
        Bytes bytes;
        std::shared_ptr<const Fate> fate;
    };

    void take_acknowledgement(std::int64_t offset, bool was_mirror);

    std::map<Place, std::int32_t> x_sequences;  // the next of each partition
    Batch x_batch;
};

// Its name is its transactional id. After any failure it takes a new epoch and begins again, so the
// next step of a transaction runs only after a success.
class TransactionalClient : public SiteWriter {
 public:
    using SiteWriter::SiteWriter;

    Status start() override;

 protected:
    virtual void begin() = 0;

    kafka::Target coordinator() const;
    // Ends the open transaction, and fences the requests that are still on their way.
    void initialize();
    bool starts_over(kafka::ErrorCode error);
    // Calls begin after a pause.
    void plan();
    void add(const Place& place, const Step& then);
    void write(const Place& place, std::vector<Entry> entries, const Step& then);
    void end(bool commits);

 private:
    std::shared_ptr<Fate> x_fate;
};

// A client's constructor gets what `shared` points to as further arguments.
template <class Client, class... Shared>
MakeProgram site_client(World& world, Site& site, const std::string& name, Shared*... shared) {
    return [&world, &site, name, shared...](const runtime::Runtime& runtime,
                                            const std::function<void(std::string)>&) {
        return std::make_unique<Client>(runtime, world, site, name, *shared...);
    };
}

}  // namespace millrace::sim::link
