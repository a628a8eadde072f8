// One client: frames in, answers out, in the order of the requests. A read behind a write of the same client waits for that
// write; everything else is answered in the turn it arrives. Answers of one turn leave with one system call.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "coordinator/clients/client_output.h"
#include "coordinator/database/statistics.h"
#include "coordinator/tree/access.h"
#include "coordinator/tree/watches.h"
#include "coordinator/tree/write_op.h"
#include "lib/runtime/network.h"
#include "lib/sasl/mechanism.h"
#include "lib/zk/connect.h"
#include "lib/zk/error_code.h"

namespace millrace::coordinator::server {

class ClientService;

class ClientConnection final : public runtime::StreamHandler {
 public:
    // The service outlives it.
    ClientConnection(ClientService& service, tree::WatcherId id,
                     std::unique_ptr<runtime::Stream> stream);

    std::size_t on_bytes(BytesView bytes) override;
    void on_closed(const Status& why) override;
    void on_writable() override;

    // --- from the service
    // A transaction of this session was applied: the oldest write, or the session itself.
    void applied(const tree::TxnHeader& header, const tree::Outcome& outcome);
    // The session has ended: as the client asked, or by its timeout.
    void session_ended();
    // What was ordered before the oldest sync is applied.
    void synced();
    // The session that the client brought lives, or has ended.
    void session_checked(bool lives);
    // Sends the answer to a four-letter word, and closes.
    void word_answered(std::string_view text);
    void notify(const tree::Trigger& trigger, std::int64_t zxid);
    // Hands collected answers to the stream.
    void flush();
    // Sends what is collected, then closes; later input is passed over.
    void end();
    void set_throttled(bool throttled);
    // Whether the client has taken answers since the last call, while its own packets are not read.
    bool is_catching_up() { return x_output.has_advanced() && x_output_full; }

    // --- shown by the operators' commands
    tree::WatcherId id() const { return x_id; }
    std::int64_t session() const { return x_session; }
    std::int32_t timeout_ms() const { return x_timeout_ms; }
    // An IPv6 address is spelled as Java spells it.
    const runtime::Endpoint& peer() const { return x_peer; }
    // Whether it has TLS, and whether the client has shown a certificate.
    bool is_secure() const;
    bool has_certificate() const;
    // Whether the client has read Keeper's feature flags, and so relies on them.
    bool expects_keeper() const { return x_dialect == tree::Dialect::keeper; }
    bool connected() const { return x_state == State::open; }
    bool ended() const { return x_ended; }
    Instant ended_at() const { return x_ended_at; }
    std::size_t outstanding() const { return x_slots.size(); }
    Instant established() const { return x_established; }

    struct Counters {
        std::uint64_t received = 0;
        std::uint64_t sent = 0;
        Latency latency;
        std::int64_t last_latency_ms = 0;
        std::int32_t last_cxid = -1;
        std::int64_t last_zxid = -1;
        std::string_view last_operation = "NA";
        WallTime last_response;
    };
    const Counters& counters() const { return x_counters; }
    void reset_counters() { x_counters = {}; }

 private:
    enum class State { fresh, asks_word, connecting, open };
    enum class Kind { connect, read, write, sync, close };
    // A request that is not answered yet.
    struct Slot {
        Kind kind = Kind::read;
        std::int32_t xid = 0;
        std::int32_t op = 0;
        std::int32_t error = 0;        // decided already; of reads
        bool is_ready = false;         // of sync and connect: what it waited for has come
        bool is_keeper_multi = false;  // of a write: it was ordered as tree::kKeeperMulti
        Bytes body;  // of reads and of such writes; of other writes for the audit log
        Instant started;
        std::size_t write_bytes = 0;
    };

    std::size_t on_first_bytes(BytesView bytes);
    void on_connect(BytesView frame);
    void on_request(BytesView frame);
    void on_write(Slot slot, BytesView body);
    // Answers a request that is not carried out, in its turn.
    void refuse(Slot slot, zk::ErrorCode error);
    void on_close_session(Slot slot);
    void push(Slot slot);
    Slot take_front();
    void drop_slots();
    // Answers the requests at the front that wait for nothing any more.
    void advance();
    void run(const Slot& slot, BytesView body);
    void answer_connect();
    void refuse_connect();
    void send_connect(zk::ConnectResponseFrame response);
    void answer_slot_read(const Slot& slot, BytesView body);
    void restore_watches(const Slot& slot, BytesView body);
    void reply_error(const Slot& slot, std::int64_t zxid, std::int32_t error);
    void reply_write(const Slot& slot, const tree::Outcome& outcome);
    std::size_t begin_reply(std::int32_t xid, std::int64_t zxid);
    void finish_reply(const Slot& slot, std::size_t frame_at);
    void touch_output();
    bool waits_for_sync() const;
    bool has_room() const;
    void regulate_reading();

    // --- in client_logins.cc
    // Whether the connection has a session, and an identity where the server requires one.
    bool has_logged_in() const { return x_state == State::open && x_is_admitted; }
    // Closes a connection that sends more before its login than a login needs. frame is what has
    // arrived of the next frame, which has `length` bytes in all.
    void limit_before_login(BytesView frame, std::size_t length);
    void take_certificate();
    void on_auth(const Slot& slot, BytesView body);
    void on_sasl(const Slot& slot, BytesView body);
    // The token to answer with.
    Result<std::optional<Bytes>> step_sasl(BytesView token);
    void refuse_anonymous(const Slot& slot);
    // Answers at once with the error, and closes.
    void send_away(const Slot& slot, zk::ErrorCode error);
    void note_failed_handshake(const Error& error);

    ClientService& x_service;
    tree::WatcherId x_id;
    std::unique_ptr<runtime::Stream> x_stream;
    ClientOutput x_output;
    runtime::Endpoint x_peer;
    State x_state = State::fresh;
    std::int64_t x_session = 0;
    std::int32_t x_timeout_ms = 0;
    bool x_sends_read_only = false;  // the client's request carried the readOnly byte
    tree::Identities x_identities;
    tree::Dialect x_dialect = tree::Dialect::zookeeper;
    bool x_is_admitted = false;      // it has one of the required identities, or none is required
    bool x_has_failed_sasl = false;  // and goes on without: further tokens are answered with none
    std::size_t x_frames_before_login = 0;
    std::unique_ptr<sasl::ServerExchange> x_sasl;
    std::deque<Slot> x_slots;
    wire::Writer x_out;
    std::size_t x_usual_bytes = 0;  // x_out begins with this capacity
    bool x_dirty = false;
    bool x_is_closing = false;  // reads that came before its closeSession are still answered
    bool x_ended = false;
    // Reading stands still for any of these: too much is under way in the server, the client does not read, or this client's
    // requests wait for each other.
    bool x_throttled = false;
    bool x_output_full = false;
    bool x_input_held = false;
    bool x_paused = false;
    std::size_t x_reads_waiting = 0;  // slots of reads
    Instant x_ended_at;
    Instant x_established;
    Counters x_counters;
};

}  // namespace millrace::coordinator::server
