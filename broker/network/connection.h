// One client: frames in, answers out in the order of the requests. Several requests may be under way at once; their number and
// the bytes that wait are bounded, and a client above the bounds is not read until it has taken its answers.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/api/dispatch/api_dispatch.h"
#include "lib/runtime/half_close.h"

namespace millrace::broker::server {

class Authenticator;
class LoginBuffer;
struct ListenerLogins;

struct ConnectionOptions {
    std::string listener;
    // Who the client is by its certificate, settled before its first bytes are shown. Null without TLS.
    std::shared_ptr<const kafka::Principal> certified = nullptr;
    std::size_t request_bytes_max = 100 << 20;     // socket.request.max.bytes
    std::size_t requests_max = 64;                 // under way on this connection
    Duration idle_max = std::chrono::minutes(10);  // connections.max.idle.ms
    ListenerLogins* logins = nullptr;              // null without SASL; outlives the connection
};

// Totals of all connections of a listener.
struct TrafficCounters {
    std::uint64_t opened = 0;
    std::uint64_t closed = 0;
    std::uint64_t requests = 0;
    std::uint64_t bytes_in = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t refused = 0;  // connections closed for a request that could not be answered
};

class Connection : public runtime::HalfCloseHandler {
 public:
    // on_end is called once, in a later turn than the end itself; the owner destroys the connection then.
    Connection(api::Services& services, std::unique_ptr<runtime::Stream> stream,
               const ConnectionOptions& options, TrafficCounters& counters,
               std::function<void()> on_end);
    ~Connection() override;
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    std::size_t on_bytes(BytesView bytes) override;
    void on_end_of_input() override;
    void on_closed(const Status& why) override;
    void on_writable() override;

    Instant last_active() const { return x_last_active; }
    bool idle() const { return x_slots.empty(); }
    // Whether nothing happens until the client sends a request or reads its responses.
    bool awaits_client() const;
    // Whether bytes have arrived that wait until requests are taken again.
    bool has_queued_request() const { return x_queued_since.has_value(); }
    // Responses that are made, and wait for earlier ones or for the client.
    std::size_t queued_responses() const;
    bool is_closing() const { return x_ended; }
    // Drops the requests under way, sends what is queued, and closes.
    void close();
    // Answers the requests under way and closes, so that the client connects again and reads the
    // feature levels. The connections of consumers, of followers, of the controller and of
    // producers with acks=0 stay open.
    void renew_if_producer();
    // No request is read for so long, or until an earlier mute ends.
    void mute(Duration time);

 private:
    class Slot;

    void handle_frame(BytesView frame, runtime::FrameOrigin origin);
    // Whether the request must wait until the Produce requests before it have been appended.
    bool follows_queued_produce(BytesView frame) const;
    std::shared_ptr<api::ProduceQueue> produce_queue();
    // False if the frame is an ordinary request of a client that may make it.
    bool handle_login(BytesView frame);
    void fail_login(const Error& why, std::optional<wire::Writer> answer);
    void answer_login(wire::Writer answer);
    std::size_t frame_bytes_max() const;
    void limit_stream();
    void send_ready();
    void send(wire::Writer frame, std::vector<api::FilePiece>& pieces);
    void refuse(const Error& why);
    void end();
    void limit_lingering(Duration time);
    bool takes_requests() const;
    void tell_gone();
    void run_end_hook();
    void hold_requests(bool hold);
    void update_reading();

    api::Services& x_services;
    std::unique_ptr<runtime::Stream> x_stream;
    ConnectionOptions x_options;
    TrafficCounters& x_counters;
    std::function<void()> x_on_end;
    std::string x_client_host;
    std::unique_ptr<Authenticator> x_authenticator;  // null without SASL
    std::unique_ptr<LoginBuffer> x_login_buffer;     // null without SASL, and after the login
    // The end of the time for a login, or of the pause after one that has failed.
    runtime::TimerId x_login_timer = runtime::TimerId::none;
    std::deque<std::shared_ptr<Slot>> x_slots;           // in the order of the requests
    std::shared_ptr<api::ProduceQueue> x_produce_queue;  // null before the first Produce request
    bool x_awaits_produce_queue = false;  // the next request waits until that queue is empty
    std::shared_ptr<api::IdlePartitions> x_idle_partitions;  // null before the first Fetch request
    api::ConnectionEnd x_end_hook;
    Instant x_last_active;
    std::optional<Instant> x_queued_since;
    std::size_t x_finished_bytes =
        0;  // of the responses that wait in x_slots, without their records
    bool x_fetches_records = false;
    bool x_paused = false;
    std::size_t x_holds = 0;  // requests under way that later ones have to wait for
    Instant x_muted_until;
    runtime::TimerId x_unmute = runtime::TimerId::none;  // none: not muted
    runtime::TimerId x_linger = runtime::TimerId::none;
    bool x_is_kept_open = false;  // by renew_if_producer
    bool x_is_draining = false;   // no more requests are read
    bool x_half_closed = false;   // the client sends no more
    bool x_ended = false;         // nothing more is read or queued
    std::shared_ptr<bool> x_alive;
};

}  // namespace millrace::broker::server
