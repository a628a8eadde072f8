#include "coordinator/clients/client_connection.h"

#include <algorithm>

#include "coordinator/clients/audit.h"
#include "coordinator/clients/client_service.h"
#include "coordinator/clients/keeper.h"
#include "coordinator/clients/operation_letters.h"
#include "coordinator/clients/reads.h"
#include "coordinator/clients/write_answers.h"
#include "lib/base/ip_address.h"
#include "lib/base/limited_log.h"
#include "lib/wire/fixed_writer.h"
#include "lib/zk/acl.h"
#include "lib/zk/path.h"
#include "lib/zk/session_password.h"
#include "lib/zk/watch.h"

namespace millrace::coordinator::server {

namespace {

using tree::TxnType;
using zk::ErrorCode;
using zk::OpCode;

constexpr std::size_t kLengthSize = 4;
constexpr std::size_t kReplyHeadSize = 20;  // length, xid, zxid, error
// Above so many bytes of answers no request is taken until the client has read.
constexpr std::size_t kAnswerBytesHigh = 512 << 10;
constexpr std::size_t kUsualBytesMax = 4 << 10;
// Reads that wait for a write are answered together, so their number bounds what one turn collects.
constexpr std::size_t kReadsWaitingMax = 32;

std::int32_t int32_at(BytesView bytes) {
    return wire::Reader(bytes).int32();
}

bool is_set_watches(OpCode op) {
    return op == OpCode::set_watches || op == OpCode::set_watches2;
}

std::int32_t code(ErrorCode error) {
    return static_cast<std::int32_t>(error);
}

}  // namespace

ClientConnection::ClientConnection(ClientService& service, tree::WatcherId id,
                                   std::unique_ptr<runtime::Stream> stream)
    : x_service(service),
      x_id(id),
      x_stream(std::move(stream)),
      x_output(*x_stream, {.input_bytes_max = service.options().frame_bytes_max + (256 << 10),
                           .output_bytes_high = kAnswerBytesHigh}),
      x_peer{java_address(x_stream->peer().host), x_stream->peer().port},
      x_established(service.loop().now()) {
    x_identities.push_back({.scheme = std::string(zk::kIpScheme), .id = x_peer.host});
    x_stream->set_handler(this);
}

std::size_t ClientConnection::on_bytes(BytesView bytes) {
    const bool had_logged_in = has_logged_in();
    std::size_t used = 0;
    while (!x_ended && has_room() && bytes.size() - used >= kLengthSize) {
        const BytesView rest = bytes.subspan(used);
        if (x_state == State::fresh) {
            const std::size_t word = on_first_bytes(rest);
            if (word > 0) {
                return bytes.size();
            }
        }
        const std::int32_t length = int32_at(rest);
        if (length < 0 || static_cast<std::size_t>(length) > x_service.options().frame_bytes_max) {
            log_limited(LogLevel::warning, "client", x_service.loop().now(),
                        "{} announces a frame of {} bytes, closing", x_peer.to_string(), length);
            end();
            break;
        }
        const std::size_t frame_size = kLengthSize + static_cast<std::size_t>(length);
        if (!has_logged_in()) [[unlikely]] {
            limit_before_login(rest.subspan(kLengthSize), static_cast<std::size_t>(length));
        }
        if (x_ended || rest.size() < frame_size) {
            break;
        }
        const BytesView frame = rest.subspan(kLengthSize, static_cast<std::size_t>(length));
        used += frame_size;
        x_service.statistics().packets_received += 1;
        x_service.statistics().bytes_received += frame_size;
        x_counters.received += 1;
        if (x_state == State::fresh) {
            on_connect(frame);
        } else {
            on_request(frame);
        }
    }
    if (!had_logged_in) [[unlikely]] {
        // Requests sent behind the connect request wait for this server, so they do not count.
        const bool waits_for_client = !x_ended && !has_logged_in() && has_room();
        x_service.hold_before_login(x_id, waits_for_client ? bytes.size() - used : 0);
    }
    x_service.throttle(*this);
    x_input_held = !has_room() && used < bytes.size();
    regulate_reading();
    return x_ended ? bytes.size() : used;
}

// Before its session is open a client is answered that alone: Java's client over Netty sends its login with the connect request,
// and takes the first answer for that of connect.
bool ClientConnection::has_room() const {
    return x_state != State::connecting && !waits_for_sync() && x_out.size() <= kAnswerBytesHigh &&
           x_reads_waiting < kReadsWaitingMax;
}

// Requests behind a sync are not taken before its answer: a leader may need longer for it than for a write.
bool ClientConnection::waits_for_sync() const {
    return !x_slots.empty() && x_slots.back().kind == Kind::sync && !x_slots.back().is_ready;
}

// What was left of the input is shown again when reading goes on.
void ClientConnection::regulate_reading() {
    // A tool such as nc ends its output after a word. Reading that end would close the stream.
    const bool paused = x_throttled || x_output_full || x_input_held || x_state == State::asks_word;
    if (paused != x_paused && paused) {
        x_stream->pause_reading();
    } else if (paused != x_paused) {
        x_stream->resume_reading();
    }
    x_paused = paused;
}

std::size_t ClientConnection::on_first_bytes(BytesView bytes) {
    const std::string_view word = as_text(bytes.first(kLengthSize));
    if (word.starts_with("\x16\x03")) {
        log_limited(
            LogLevel::warning, "client", x_service.loop().now(),
            "{} uses TLS, which needs secureClientPort or client.portUnification=true; closing",
            x_peer.to_string());
        end();
        return kLengthSize;
    }
    if (!x_service.answer_word(word, x_id)) {
        return 0;
    }
    if (!x_ended) {
        x_state = State::asks_word;
        regulate_reading();
    }
    return kLengthSize;
}

void ClientConnection::word_answered(std::string_view text) {
    if (!x_ended) {
        x_out.text(text);
        end();
    }
}

void ClientConnection::on_connect(BytesView frame) {
    wire::Reader in(frame);
    const auto connect = zk::ConnectRequestFrame::decode(in);
    x_service.statistics().connection_requests += 1;
    if (!connect) {
        log_limited(LogLevel::warning, "client", x_service.loop().now(), "{}: {}",
                    x_peer.to_string(), connect.error().message);
        end();
        return;
    }
    if (!x_service.serving()) {
        end();
        return;
    }
    const zk::ConnectRequest& request = connect->request;
    if (x_service.read_only() && (!connect->read_only.value_or(false) ||
                                  x_service.nodes().sessions().contains(request.session_id))) {
        end();  // it needs a server that has a leader
        return;
    }
    if (request.last_zxid_seen > x_service.newest_zxid()) {
        log_limited(LogLevel::info, "client", x_service.loop().now(),
                    "{} has seen zxid {:#x}, this server is at {:#x}; it must try another",
                    x_peer.to_string(), request.last_zxid_seen, x_service.newest_zxid());
        end();
        return;
    }
    take_certificate();
    x_sends_read_only = connect->read_only.has_value();
    x_state = State::connecting;
    x_timeout_ms = x_service.negotiate_timeout(request.time_out);
    push({.kind = Kind::connect, .body = {}, .started = x_service.loop().now()});
    if (request.session_id == 0) {
        x_session = x_service.new_session(*this);
        x_service.processor().open_session(x_session, x_timeout_ms);
        return;
    }
    const BytesView password = request.passwd ? BytesView(*request.passwd) : BytesView();
    if (!zk::is_session_password(request.session_id, password)) {
        refuse_connect();
        return;
    }
    x_session = request.session_id;
    x_service.resume_session(x_session, x_timeout_ms, x_id);
}

void ClientConnection::answer_connect() {
    x_state = State::open;
    const zk::SessionPassword password = zk::session_password(x_session);
    zk::ConnectResponseFrame response;
    response.response.time_out = x_timeout_ms;
    response.response.session_id = x_session;
    response.response.passwd = Bytes(password.begin(), password.end());
    send_connect(std::move(response));
}

void ClientConnection::refuse_connect() {
    zk::ConnectResponseFrame response;
    response.response.passwd = Bytes(zk::SessionPassword().size());
    send_connect(std::move(response));
    end();
}

void ClientConnection::send_connect(zk::ConnectResponseFrame response) {
    if (x_sends_read_only) {
        response.read_only = x_service.read_only();
    }
    const std::size_t at = x_out.size();
    x_out.int32(0);
    response.encode(x_out);
    x_out.patch_int32(at, static_cast<std::int32_t>(x_out.size() - at - kLengthSize));
    x_counters.sent += 1;
    x_service.statistics().packets_sent += 1;
    touch_output();
}

void ClientConnection::on_request(BytesView frame) {
    wire::Reader in(frame);
    Slot slot{.xid = in.int32(), .op = in.int32(), .body = {}, .started = x_service.loop().now()};
    if (!in.ok()) {
        end();
        return;
    }
    const BytesView body = frame.subspan(in.position());
    const auto op = static_cast<OpCode>(slot.op);
    if (op == OpCode::auth) {
        on_auth(slot, body);
        return;
    }
    if (op == OpCode::sasl) {
        on_sasl(slot, body);
        return;
    }
    if (!x_is_admitted) [[unlikely]] {
        refuse_anonymous(slot);
        return;
    }
    x_service.processor().touch(x_session);
    if (x_service.read_only() && (is_write(op) || op == OpCode::sync)) {
        refuse(std::move(slot), ErrorCode::not_read_only);
        return;
    }
    if (is_write(op) || (x_service.offers_keeper() && may_need_keeper(op))) {
        on_write(std::move(slot), body);
        return;
    }
    if (op == OpCode::close_session) {
        on_close_session(std::move(slot));
        return;
    }
    if (op == OpCode::sync) {
        slot.kind = Kind::sync;
    } else if (x_slots.empty()) {
        run(slot, body);
        return;
    }
    slot.body.assign(body.begin(), body.end());
    const std::int32_t cxid = slot.xid;
    push(std::move(slot));
    if (op == OpCode::sync) {
        x_service.processor().sync(x_session, cxid, x_id);
    }
}

void ClientConnection::on_write(Slot slot, BytesView body) {
    auto op = static_cast<OpCode>(slot.op);
    if (x_service.offers_keeper() && may_need_keeper(op)) {
        std::optional<Bytes> multi = to_keeper_multi(op, body);
        if (!multi) {
            return refuse(std::move(slot), ErrorCode::marshalling_error);
        }
        body = slot.body = std::move(*multi);
        op = tree::kKeeperMulti;
        slot.is_keeper_multi = true;
    } else if (x_service.options().audit) {
        slot.body.assign(body.begin(), body.end());
    }
    const ErrorCode error = x_service.processor().write(
        {.session = x_session, .cxid = slot.xid, .op = op, .body = body, .who = x_identities});
    if (error != ErrorCode::ok) {
        return refuse(std::move(slot), error);
    }
    slot.kind = Kind::write;
    slot.write_bytes = body.size();
    push(std::move(slot));
}

void ClientConnection::refuse(Slot slot, ErrorCode error) {
    slot.error = code(error);
    push(std::move(slot));
    advance();
}

void ClientConnection::on_close_session(Slot slot) {
    if (!x_service.processor().is_open(x_session)) {
        end();
        return;
    }
    x_is_closing = true;
    slot.kind = Kind::close;
    slot.is_ready = x_service.processor().close_session(x_session, slot.xid);
    push(std::move(slot));
    advance();
}

void ClientConnection::push(Slot slot) {
    x_reads_waiting += slot.kind == Kind::read ? 1 : 0;
    x_service.request_queued(slot.write_bytes);
    x_slots.push_back(std::move(slot));
}

ClientConnection::Slot ClientConnection::take_front() {
    Slot slot = std::move(x_slots.front());
    x_slots.pop_front();
    x_reads_waiting -= slot.kind == Kind::read ? 1 : 0;
    x_service.request_done(slot.write_bytes);
    return slot;
}

void ClientConnection::drop_slots() {
    while (!x_slots.empty()) {
        take_front();
    }
}

void ClientConnection::advance() {
    while (!x_ended && !x_slots.empty() &&
           (x_slots.front().kind == Kind::read || x_slots.front().is_ready)) {
        const Slot slot = take_front();
        run(slot, slot.body);
    }
}

void ClientConnection::synced() {
    if (waits_for_sync()) {
        x_slots.back().is_ready = true;
        advance();
    }
}

void ClientConnection::session_checked(bool lives) {
    if (x_ended || x_state != State::connecting) {
        return;
    }
    if (!lives) {
        refuse_connect();
        return;
    }
    x_service.attach(x_session, *this);
    x_slots.front().is_ready = true;
    advance();
}

void ClientConnection::run(const Slot& slot, BytesView body) {
    const auto op = static_cast<OpCode>(slot.op);
    if (slot.kind == Kind::connect) {
        if (x_service.processor().is_open(x_session)) {
            answer_connect();
        } else {
            refuse_connect();
        }
    } else if (slot.kind == Kind::close) {
        reply_error(slot, x_service.nodes().last_zxid(), 0);
        end();
    } else if (slot.error != 0) {
        reply_error(slot, x_service.nodes().last_zxid(), slot.error);
    } else if (is_read(op, x_service.offers_keeper()) || is_set_watches(op)) {
        answer_slot_read(slot, body);
    } else {
        reply_error(slot, -1, code(ErrorCode::unimplemented));
        end();
    }
}

void ClientConnection::answer_slot_read(const Slot& slot, BytesView body) {
    const auto op = static_cast<OpCode>(slot.op);
    const std::int64_t zxid = x_service.nodes().last_zxid();
    if (!x_is_closing && !x_service.processor().is_open(x_session)) {
        reply_error(slot, zxid, code(ErrorCode::session_expired));
        return;
    }
    if (is_set_watches(op)) {
        restore_watches(slot, body);
        return;
    }
    const Reader reader{.nodes = x_service.nodes(),
                        .watches = x_service.watches(),
                        .rules = x_service.access_rules(),
                        .watcher = x_id,
                        .session = x_session,
                        .who = x_identities,
                        .dialect = x_service.offers_keeper() ? &x_dialect : nullptr};
    const std::size_t frame_at = begin_reply(slot.xid, zxid);
    const ErrorCode error = answer_read(op, body, reader, x_out);
    if (error != ErrorCode::ok) {
        x_out.patch_int32(frame_at + 16, code(error));
    }
    if (op != OpCode::ping) {
        x_service.statistics().read.add(x_service.loop().now() - slot.started);
    }
    finish_reply(slot, frame_at);
}

void ClientConnection::restore_watches(const Slot& slot, BytesView body) {
    const std::int64_t zxid = x_service.nodes().last_zxid();
    const std::optional<tree::FormerWatches> former =
        read_former_watches(static_cast<OpCode>(slot.op), body);
    if (!former) {
        reply_error(slot, zxid, code(ErrorCode::marshalling_error));
        return;
    }
    for (const auto& missed : x_service.watches().restore(x_id, *former, x_service.nodes())) {
        notify({.type = missed.type, .path = zk::replace_malformed(missed.path)}, -1);
    }
    reply_error(slot, zxid, 0);
}

void ClientConnection::applied(const tree::TxnHeader& header, const tree::Outcome& outcome) {
    if (x_ended || x_slots.empty()) {
        return;
    }
    if (header.type == TxnType::create_session) {
        // A session that was known here alone is open already.
        if (x_state == State::connecting) {
            x_slots.front().is_ready = true;
            advance();
        }
        return;
    }
    // Another connection of the session may have asked, which is gone by now.
    if (x_slots.front().kind != Kind::write || x_slots.front().xid != header.cxid) {
        return;
    }
    if (has_moved(outcome)) {
        end();  // the client is elsewhere; or it comes back, and the leader learns that it is here
        return;
    }
    const Slot slot = take_front();
    if (x_service.options().audit) {
        log_audit(audit_write({.session = x_session, .address = x_peer.host, .who = x_identities},
                              slot.is_keeper_multi ? OpCode::multi : static_cast<OpCode>(slot.op),
                              slot.body, outcome));
    }
    reply_write(slot, outcome);
    advance();
}

void ClientConnection::session_ended() {
    if (!x_ended && !x_slots.empty() && x_slots.front().kind == Kind::close) {
        reply_error(take_front(), x_service.nodes().last_zxid(), 0);
    }
    end();
}

void ClientConnection::reply_write(const Slot& slot, const tree::Outcome& outcome) {
    const std::size_t frame_at = begin_reply(slot.xid, outcome.zxid);
    const auto op = static_cast<OpCode>(slot.op);
    const std::int32_t error = slot.is_keeper_multi
                                   ? write_keeper_answer(op, slot.body, outcome, x_out)
                                   : write_outcome(outcome, x_out);
    x_out.patch_int32(frame_at + 16, error);
    x_service.statistics().update.add(x_service.loop().now() - slot.started);
    finish_reply(slot, frame_at);
}

void ClientConnection::reply_error(const Slot& slot, std::int64_t zxid, std::int32_t error) {
    const std::size_t frame_at = begin_reply(slot.xid, zxid);
    x_out.patch_int32(frame_at + 16, error);
    finish_reply(slot, frame_at);
}

std::size_t ClientConnection::begin_reply(std::int32_t xid, std::int64_t zxid) {
    const std::size_t at = x_out.size();
    if (at == 0) {
        x_out.reserve(x_usual_bytes);
    }
    wire::FixedWriter<kReplyHeadSize> head;
    x_out.bytes(head.put(std::int32_t{0}).put(xid).put(zxid).put(code(ErrorCode::ok)).view());
    return at;
}

void ClientConnection::finish_reply(const Slot& slot, std::size_t frame_at) {
    const std::size_t size = x_out.size() - frame_at;
    x_out.patch_int32(frame_at, static_cast<std::int32_t>(size - kLengthSize));
    Statistics& statistics = x_service.statistics();
    statistics.packets_sent += 1;
    statistics.response_bytes += size;
    statistics.response_size.add(static_cast<std::int64_t>(size));
    x_counters.sent += 1;
    if (slot.xid != zk::kPingXid) {
        const Duration latency = x_service.loop().now() - slot.started;
        statistics.latency.add(latency);
        x_counters.latency.add(latency);
        x_counters.last_latency_ms = to_millis(latency);
    }
    x_counters.last_cxid = slot.xid;
    x_counters.last_zxid = x_service.nodes().last_zxid();
    x_counters.last_operation = operation_letters(slot.op);
    x_counters.last_response = x_service.loop().wall_now();
    touch_output();
}

void ClientConnection::notify(const tree::Trigger& trigger, std::int64_t zxid) {
    if (x_ended || !x_service.may_see(trigger, x_identities)) {
        return;
    }
    const std::size_t frame_at = begin_reply(zk::kNotificationXid, zxid);
    x_out.int32(static_cast<std::int32_t>(trigger.type));
    x_out.int32(static_cast<std::int32_t>(zk::KeeperState::sync_connected));
    tree::write_text(x_out, trigger.path);
    const std::size_t size = x_out.size() - frame_at;
    x_out.patch_int32(frame_at, static_cast<std::int32_t>(size - kLengthSize));
    x_service.statistics().watch_bytes += size;
    x_service.statistics().packets_sent += 1;
    x_counters.sent += 1;
    touch_output();
}

void ClientConnection::touch_output() {
    if (!x_dirty) {
        x_dirty = true;
        x_service.output_pending(x_id);
    }
}

void ClientConnection::flush() {
    x_dirty = false;
    if (x_out.size() > 0) {
        x_usual_bytes = std::min(x_out.size(), kUsualBytesMax);
        x_output.write(x_out.take());
    }
    if (x_ended) {
        x_stream->close();
        return;
    }
    x_output_full = x_stream->write_queue_full();
    x_input_held = !has_room();
    regulate_reading();
}

void ClientConnection::end() {
    if (x_ended) {
        return;
    }
    x_ended = true;
    x_ended_at = x_service.loop().now();
    drop_slots();
    touch_output();
}

void ClientConnection::set_throttled(bool throttled) {
    x_throttled = throttled;
    regulate_reading();
}

void ClientConnection::on_writable() {
    x_output_full = false;
    regulate_reading();
}

void ClientConnection::on_closed(const Status& why) {
    if (!why && (why.error().code == Errc::too_large || why.error().code == Errc::busy)) {
        log_limited(LogLevel::warning, "client", x_service.loop().now(), "{}: {}",
                    x_peer.to_string(), why.error().message);
    } else if (!why && x_state == State::fresh &&
               (why.error().code == Errc::invalid_argument ||
                why.error().code == Errc::timed_out)) {
        note_failed_handshake(why.error());
    }
    x_ended = true;
    drop_slots();
    x_service.connection_closed(x_id);
}

}  // namespace millrace::coordinator::server
