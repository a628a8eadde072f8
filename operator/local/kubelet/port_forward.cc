#include "operator/local/kubelet/port_forward.h"

#include <nlohmann/json.hpp>

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::local {
namespace {

using Json = nlohmann::json;

constexpr Duration kConnectTime = 2s;
// After one side has ended, the other has so long to read the rest.
constexpr Duration kLingerMax = 30s;
const runtime::StreamLimits kForwardLimits{.output_bytes_high = 128 << 10};

bool is_ready(const Json& pod) {
    const Json& conditions = value_at(pod, {"status", "conditions"});
    return text_at(pod, {"metadata", "deletionTimestamp"}).empty() &&
           std::ranges::any_of(conditions, [](const Json& one) {
               return text_at(one, {"type"}) == "Ready" && text_at(one, {"status"}) == "True";
           });
}

bool declares(const Json& pod, std::uint16_t port) {
    for (const Json& container : value_at(pod, {"spec", "containers"})) {
        for (const Json& one : value_at(container, {"ports"})) {
            if (kube::number_at(one, {"containerPort"}) == port) {
                return true;
            }
        }
    }
    return false;
}

// Address of the pod that takes connections to the port; empty: none does now.
std::string address_for(const Store& store, std::uint16_t port) {
    for (const JsonPtr& pod : store.list("pods", "")) {
        if (is_ready(*pod) && declares(*pod, port)) {
            return text_at(*pod, {"status", "podIP"});
        }
    }
    return "";
}

}  // namespace

std::optional<ForwardedPort> ForwardedPort::parse(std::string_view text) {
    const std::size_t colon = text.find(':');
    const auto local = parse_integer<std::uint16_t>(text.substr(0, colon));
    const auto pod = colon == std::string_view::npos
                         ? local
                         : parse_integer<std::uint16_t>(text.substr(colon + 1));
    const ForwardedPort port{local.value_or(0), pod.value_or(0)};
    return port.local != 0 && port.pod != 0 ? std::optional(port) : std::nullopt;
}

// Two streams; what arrives on one is written to the other. The end of one closes the other once its rest is sent.
struct PortForward::Connection {
    struct Side final : runtime::StreamHandler {
        std::size_t on_bytes(BytesView bytes) override {
            has_sent = true;
            if (other->stream) {
                other->stream->write(Bytes(bytes.begin(), bytes.end()));
                if (other->stream->write_queue_full()) {
                    stream->pause_reading();
                }
            }
            return bytes.size();
        }
        void on_writable() override {
            if (other->stream) {
                other->stream->resume_reading();
            }
        }
        void on_closed(const Status&) override {
            stream.reset();
            if (other->stream) {
                other->stream->close();
                linger = loop->run_after(kLingerMax, on_end);
            } else {
                const std::function<void()> end = std::move(on_end);
                end();  // destroys this
            }
        }

        std::unique_ptr<runtime::Stream> stream;
        bool has_sent = false;
        Side* other = nullptr;
        runtime::Loop* loop = nullptr;
        runtime::TimerId linger = runtime::TimerId::none;
        std::function<void()> on_end;
    };

    Connection(runtime::Loop& loop, const std::function<void()>& on_end) {
        client.loop = &loop;
        pod.loop = &loop;
        client.other = &pod;
        pod.other = &client;
        client.on_end = on_end;
        pod.on_end = on_end;
    }
    ~Connection() {
        client.loop->cancel(client.linger);
        pod.loop->cancel(pod.linger);
    }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    Side client;
    Side pod;
};

PortForward::PortForward(runtime::Runtime& runtime, const Store& store)
    : x_runtime(runtime), x_store(store) {}

PortForward::~PortForward() = default;

Status PortForward::open(ForwardedPort port) {
    x_listeners.push_back(TRY(x_runtime.network.listen(
        {"127.0.0.1", port.local}, {}, [this, port](std::unique_ptr<runtime::Stream> client) {
            accept(port.pod, std::move(client));
        })));
    log_info("local", "127.0.0.1:{} leads to port {} of the pods", port.local, port.pod);
    return {};
}

void PortForward::accept(std::uint16_t pod_port, std::unique_ptr<runtime::Stream> client) {
    const std::string address = address_for(x_store, pod_port);
    if (address.empty()) {
        return;
    }
    if (x_connections.size() >= kConnectionsMax) {
        const auto silent = std::ranges::find_if(
            x_connections, [](const auto& open) { return !open.second->client.has_sent; });
        if (silent == x_connections.end()) {
            return;
        }
        x_connections.erase(silent);
    }
    const std::uint64_t id = x_next++;
    const auto connection =
        std::make_shared<Connection>(x_runtime.loop, [this, id] { x_connections.erase(id); });
    x_connections.emplace(id, connection);
    client->set_handler(&connection->client);
    client->set_limits(kForwardLimits);
    client->pause_reading();
    connection->client.stream = std::move(client);
    x_runtime.network.connect(
        {address, pod_port}, kConnectTime,
        [weak = std::weak_ptr(connection)](Result<std::unique_ptr<runtime::Stream>> pod) {
            const auto alive = weak.lock();
            if (!alive || !alive->client.stream) {
                return;
            }
            if (!pod) {
                alive->client.stream->close();
                return;
            }
            (*pod)->set_handler(&alive->pod);
            (*pod)->set_limits(kForwardLimits);
            alive->pod.stream = std::move(*pod);
            alive->client.stream->resume_reading();
        });
}

}  // namespace millrace::kube_operator::local
