// Bytes of the clients of a broker with its partitions, groups and metadata, in a world that moves only when the input says so.
// Steps, each behind a byte: bytes as they are, a frame, a request of a chosen API and version with a body of bytes or a random
// one, time passes, a client hangs up, a request of a client with a long name. Every answer
// must be one of the asked version, and neither large nor slow for what was asked. At the end the machine fails, and the partitions
// must open again.
#include <ctime>

#include "broker/api/records/produce_scan.h"
#include "broker/log/format/file_names.h"
#include "broker/network/connection.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/samples.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/lone_broker.h"
#include "tests/support/wire_network.h"

namespace millrace::broker::server {
namespace {

using millrace::testing::Wire;

constexpr std::size_t kClients = 2;
constexpr std::size_t kStepsMax = 48;
constexpr std::size_t kRequestBytesMax = 1 << 20;
constexpr std::size_t kClientIdBytesMax = 32'767;

// A request of few bytes must not be worth a large answer or much work. What every answer may have besides: the settings of a
// broker with their descriptions are the longest.
constexpr std::size_t kAnswerBytesPerByte = 64;
constexpr std::size_t kAnswerBytesFree = 256 << 10;
constexpr double kSecondsMax = 5;

double cpu_seconds() {
    return static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

const tests::CodecProbe& probe_of(std::string_view api, std::string_view what) {
    const auto& probes = tests::lib_kafka_samples();
    const auto found =
        std::ranges::find(probes, fmt::format("{}{}", api, what), &tests::CodecProbe::name);
    CHECK(found != probes.end(), "every API has samples");
    return *found;
}

struct Client {
    std::shared_ptr<Wire> wire;
    std::unique_ptr<Connection> connection;
    struct Asked {
        kafka::RequestHeader header;
        std::size_t bytes = 0;
    };
    std::deque<Asked> asked;  // in the order of their answers
    Bytes begun;              // of a request that is not whole
    bool ended = false;
};

class World {
 public:
    World() {
        x_broker.features.set(kafka::FeatureLevels::highest(), {}, 1);
        add_topics();
        // Clients with other names than the usual one meet quotas.
        const auto rates = [](const char* rate) {
            return settings::ConfigMap{{"producer_byte_rate", rate},
                                       {"consumer_byte_rate", rate},
                                       {"controller_mutation_rate", rate}};
        };
        x_broker.services->quotas.set({.client = std::string(quota::kDefault)}, rates("3000"));
        x_broker.services->quotas.set({.client = "fuzz"}, rates("1e12"));
    }

    void play(fuzz::Input& input) {
        for (std::size_t i = 0; i < kStepsMax && !input.empty(); ++i) {
            const double begin = cpu_seconds();
            step(input);
            settle();
            CHECK(cpu_seconds() - begin < kSecondsMax, "no request keeps a broker for seconds");
        }
    }

    void check_restart() {
        x_clients = {};
        x_broker.crash();
    }

 private:
    // As the controller of a cluster of one announces them; the id is that of the captured Fetch request.
    void add_topics() {
        kafka::LeaderAndIsrRequest leaders;
        kafka::UpdateMetadataRequest metadata;
        leaders.controller_id = metadata.controller_id = testing::kLoneBrokerId;
        leaders.controller_epoch = metadata.controller_epoch = 1;
        auto& broker = metadata.live_brokers.emplace_back();
        broker.id = testing::kLoneBrokerId;
        broker.endpoints.push_back({9092, "broker", "PLAINTEXT", 0});
        for (const char* name : {"orders", "codec-lz4", "__consumer_offsets", "__transaction_state",
                                 "__share_group_state"}) {
            kafka::Uuid id = *kafka::Uuid::parse("lMt-darETGKkGf4HgNLXcg");
            id.bytes[15] ^= std::byte{name[0] == 'o' ? std::uint8_t{0} : std::uint8_t(name[2])};
            auto& led = leaders.topic_states.emplace_back();
            auto& known = metadata.topic_states.emplace_back();
            led.topic_name = known.topic_name = name;
            led.topic_id = known.topic_id = id;
            auto& state = led.partition_states.emplace_back();
            auto& view = known.partition_states.emplace_back();
            state.leader = view.leader = testing::kLoneBrokerId;
            state.replicas = state.isr = view.replicas = view.isr = {testing::kLoneBrokerId};
        }
        Client& client = x_clients[0];
        send(client, 4, 7, tests::encode_value(leaders, 7));
        send(client, 6, 8, tests::encode_value(metadata, 8));
        settle();
        CHECK(x_broker.replicas->size() == 5 && x_broker.metadata.topics().size() == 5);
    }

    void step(fuzz::Input& input) {
        const std::size_t what = input.choice(7);
        if (what == 4) {
            x_broker.loop.advance(std::chrono::milliseconds(input.byte() * 50));
            return;
        }
        Client& client = x_clients[input.choice(kClients)];
        if (what == 0) {
            receive(client, input.piece());
        } else if (what == 1) {
            receive_frame(client, input.piece());
        } else if (what == 2 || what == 3 || what == 6) {
            std::vector<kafka::ApiInfo> apis(kafka::all_apis().begin(), kafka::all_apis().end());
            std::erase_if(apis, [](const kafka::ApiInfo& info) {
                return !api::is_listed(info, kafka::FeatureLevels::highest());
            });
            const kafka::ApiInfo& asked = apis[input.byte() % apis.size()];
            const auto versions =
                static_cast<std::size_t>(asked.max_version - asked.min_version) + 1;
            const auto version = static_cast<std::int16_t>(asked.min_version +
                                                           std::int16_t(input.byte() % versions));
            if (what == 2) {
                send(client, asked.key, version, input.piece());
            } else {
                Random random(input.byte());
                x_client_id =
                    what == 6 ? std::string(kClientIdBytesMax - input.byte(), 'c') : "fuzz";
                send(client, asked.key, version,
                     probe_of(asked.name, "Request").sample(random, version));
            }
        } else if (client.wire != nullptr && client.wire->handler != nullptr) {
            client.wire->handler->on_closed({});
        }
    }

    void connect(Client& client) {
        if (client.connection != nullptr && !client.ended) {
            return;
        }
        client.connection.reset();
        client.wire = std::make_shared<Wire>();
        client.asked.clear();
        client.begun.clear();
        client.ended = false;
        client.connection = std::make_unique<Connection>(
            *x_broker.services,
            std::make_unique<millrace::testing::WireStream>(client.wire, x_broker.loop,
                                                            "127.0.0.1"),
            ConnectionOptions{.listener = "PLAINTEXT", .request_bytes_max = kRequestBytesMax},
            x_counters, [&client] { client.ended = true; });
    }

    static bool has_answer(const kafka::RequestFrame& frame) {
        wire::Reader body = frame.body;
        const bool is_produce = frame.header.key == kafka::ApiKey::produce;
        const auto produce = is_produce ? kafka::ProduceRequest::decode(body, frame.header.version)
                                        : Result<kafka::ProduceRequest>({.acks = 1});
        return !produce || produce->acks != 0;
    }

    // What the broker takes for a request is noted before it is shown to it.
    void receive(Client& client, BytesView bytes) {
        connect(client);
        client.begun.insert(client.begun.end(), bytes.begin(), bytes.end());
        BytesView rest = client.begun;
        while (rest.size() >= kafka::kFrameLengthSize) {
            wire::Reader reader(rest);
            const std::int32_t length = reader.int32();
            if (length < 0 || static_cast<std::size_t>(length) > reader.remaining()) {
                break;
            }
            const auto size = static_cast<std::size_t>(length);
            const auto frame =
                kafka::parse_request_frame(rest.subspan(kafka::kFrameLengthSize, size));
            // A network thread would see the frame first.
            (void)api::scan_produce_frame(rest.subspan(kafka::kFrameLengthSize, size));
            if (frame && has_answer(*frame)) {
                client.asked.push_back({frame->header, size});
            }
            rest = rest.subspan(kafka::kFrameLengthSize + size);
        }
        client.begun = Bytes(rest.begin(), rest.end());
        client.wire->receive(bytes);
    }
    void receive_frame(Client& client, BytesView body) {
        wire::Writer frame;
        frame.int32(static_cast<std::int32_t>(body.size()));
        frame.bytes(body);
        receive(client, frame.view());
    }
    void send(Client& client, std::int16_t key, std::int16_t version, BytesView body) {
        wire::Writer frame = kafka::begin_request({.key = static_cast<kafka::ApiKey>(key),
                                                   .version = version,
                                                   .correlation_id = ++x_correlation,
                                                   .client_id = x_client_id});
        frame.bytes(body);
        kafka::finish_frame(frame);
        const Bytes bytes = frame.take();
        receive(client, bytes);
    }

    void settle() {
        x_broker.disk.run_until_idle();
        CHECK(!x_broker.metadata.invariants(), "topics and their ids agree");
        CHECK(!x_broker.groups->core().invariants(), "groups are consistent");
        CHECK(!x_broker.transactions->core().invariants(), "transactions are consistent");
        CHECK(!x_broker.share->coordinator().invariants(),
              "the state of share groups is consistent");
        for (const runtime::DirectoryEntry& entry :
             *x_broker.files.list(testing::LoneBroker::kLogs)) {
            CHECK(!entry.is_directory || log::parse_partition_folder(entry.name) ||
                      log::is_deleted_folder(entry.name),
                  "every folder is that of a partition");
        }
        for (Client& client : x_clients) {
            if (client.wire != nullptr) {
                check_answers(client);
            }
        }
    }

    void check_answers(Client& client) {
        BytesView rest = client.wire->sent;
        while (!rest.empty()) {
            wire::Reader reader(rest);
            const std::int32_t length = reader.int32();
            CHECK(reader.ok() && length >= 4 &&
                      static_cast<std::size_t>(length) <= reader.remaining(),
                  "answers are whole frames");
            const auto size = static_cast<std::size_t>(length);
            check_answer(client, rest.subspan(kafka::kFrameLengthSize, size));
            rest = rest.subspan(kafka::kFrameLengthSize + size);
        }
        client.wire->sent.clear();
    }

    void check_answer(Client& client, BytesView frame) {
        wire::Reader reader(frame);
        const std::int32_t correlation = reader.int32();
        CHECK(!client.asked.empty() && client.asked.front().header.correlation_id == correlation,
              "answers come in the order of the requests");
        const auto [header, asked_bytes] = client.asked.front();
        client.asked.pop_front();
        CHECK(frame.size() < kAnswerBytesFree + asked_bytes * kAnswerBytesPerByte +
                                 2 * x_broker.directory->size_bytes(),
              "an answer is in proportion to its request and to what is stored");
        const kafka::ApiInfo* api = kafka::find_api(static_cast<std::int16_t>(header.key));
        CHECK(api != nullptr);
        const std::int16_t version = api->serves(header.version) ? header.version : std::int16_t{0};
        const auto answer = kafka::parse_response_frame(frame, header.key, version);
        CHECK(answer.has_value(), "the header is that of the version");
        wire::Reader body = answer->body;
        const BytesView bytes = body.bytes(body.remaining());
        const auto again = probe_of(api->name, "Response").recode(bytes, version);
        CHECK(again && again->size() == bytes.size(), "the body is that of the version");
    }

    // The one partition of __consumer_offsets coordinates every group.
    testing::LoneBroker x_broker{std::vector<Property>{{"offsets.topic.num.partitions", "1", 0}}};
    TrafficCounters x_counters;
    std::int32_t x_correlation = 0;
    std::string x_client_id = "fuzz";
    std::array<Client, kClients> x_clients;
};

}  // namespace
}  // namespace millrace::broker::server

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::configure_log(millrace::LogLevel::error, millrace::LogFormat::text);
    millrace::fuzz::Input input(data, size);
    millrace::broker::server::World world;
    world.play(input);
    world.check_restart();
    return 0;
}
