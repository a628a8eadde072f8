#include "broker/network/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "broker/api/records/full_fetch.h"
#include "broker/api/records/produce_queue.h"
#include "broker/api/records/produce_scan.h"
#include "broker/network/authenticator.h"
#include "lib/base/check.h"
#include "lib/base/ip_address.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::server {
namespace {

// How long a connection stays after the client has half-closed it or the broker has begun to close it. A client that has gone looks like
// one that has half-closed, and its fetch may wait for days.
constexpr Duration kLingerMax = 30s;
// After REBOOTSTRAP_REQUIRED, Java's client of 4.4 closes all connections but that to its group
// coordinator, on which it then waits without a time-out.
constexpr Duration kMisroutedLinger = 1s;

// No request is taken while more than this waits for the client.
constexpr std::size_t kUnsentHigh = 128UZ << 10;
// The same for a client that fetches records. They wait as file ranges, and need a longer queue to
// fill a fast network.
constexpr std::size_t kUnsentHighWithRecords = 4UZ << 20;
// A response with this many bytes of records shows that the client is of that kind.
constexpr std::size_t kManyRecordBytes = 16UZ << 10;

// What a client of another protocol says first looks like the length of a huge frame.
std::string_view other_protocol(BytesView bytes) {
    constexpr std::string_view kTls = "\x16\x03";
    constexpr std::array<std::string_view, 6> kHttp = {"GET ", "HEAD", "POST",
                                                       "PUT ", "OPTI", "CONN"};
    const std::string_view start = as_text(bytes);
    if (start.starts_with(kTls)) {
        return "the client speaks TLS, and this listener does not: security.protocol=PLAINTEXT is "
               "for it, or SASL_PLAINTEXT with a login";
    }
    if (std::ranges::any_of(kHttp, [&](auto method) { return start.starts_with(method); })) {
        return "the client speaks HTTP, and this is a listener of Kafka's protocol; health and "
               "metrics are at millrace.admin.listener";
    }
    return {};
}

bool is_of_consumer_or_broker(kafka::ApiKey key) {
    using enum kafka::ApiKey;
    return key == fetch || key == share_fetch || key == join_group || key == update_metadata;
}

}  // namespace

// The place of one answer. Outlives the connection when a handler still holds it.
class Connection::Slot : public api::Exchange {
 public:
    Slot(Connection& owner, std::shared_ptr<bool> alive)
        : x_owner(owner), x_alive(std::move(alive)) {}

    void send(wire::Writer frame, std::vector<api::FilePiece> pieces) override {
        x_frame = std::move(frame);
        x_pieces = std::move(pieces);
        finish(true);
    }
    void send_nothing() override {
        if (*x_alive) {
            x_owner.x_is_kept_open = true;  // a producer with acks=0 would not notice a loss
        }
        finish(false);
    }
    void when_gone(std::function<void()> then) override { x_when_gone = std::move(then); }
    void hold_requests(bool hold) override {
        if (*x_alive) {
            x_owner.hold_requests(hold);
        }
    }
    void refuse(const Error& why) override {
        CHECK(!x_done, "a request is answered twice");
        x_done = true;
        if (*x_alive) {
            x_owner.refuse(why);
        }
    }

    void tell_gone() {
        if (const auto then = std::exchange(x_when_gone, nullptr); then && !x_done) {
            then();
        }
    }

    bool done() const { return x_done; }
    bool has_answer() const { return x_has_answer; }
    wire::Writer& frame() { return x_frame; }
    std::vector<api::FilePiece>& pieces() { return x_pieces; }

    Duration queued{};  // how long the request waited for its dispatch
    Instant done_at;

 private:
    void finish(bool has_answer) {
        CHECK(!x_done, "a request is answered twice");
        x_done = true;
        x_has_answer = has_answer;
        x_when_gone = nullptr;
        if (*x_alive) {
            done_at = x_owner.x_services.loop.now();
            x_owner.x_finished_bytes += x_frame.size();
            x_owner.mute(throttle);
            if (is_misrouted) {
                x_owner.limit_lingering(kMisroutedLinger);
            }
            x_owner.send_ready();
        }
    }

    Connection& x_owner;
    std::shared_ptr<bool> x_alive;
    wire::Writer x_frame;
    std::vector<api::FilePiece> x_pieces;
    std::function<void()> x_when_gone;
    bool x_done = false;
    bool x_has_answer = false;
};

Connection::Connection(api::Services& services, std::unique_ptr<runtime::Stream> stream,
                       const ConnectionOptions& options, TrafficCounters& counters,
                       std::function<void()> on_end)
    : x_services(services),
      x_stream(std::move(stream)),
      x_options(options),
      x_counters(counters),
      x_on_end(std::move(on_end)),
      x_client_host("/" + java_address(x_stream->peer().host)),
      x_last_active(services.loop.now()),
      x_alive(std::make_shared<bool>(true)) {
    if (options.logins != nullptr) {
        x_authenticator = std::make_unique<Authenticator>(*options.logins);
        x_login_buffer = std::make_unique<LoginBuffer>(*options.logins);
        x_login_timer = services.loop.run_after(Authenticator::kLoginTimeMax, [this] {
            refuse({Errc::timed_out,
                    fmt::format("no login within {} s", Authenticator::kLoginTimeMax / 1s)});
        });
    }
    ++x_counters.opened;
    limit_stream();
    x_stream->expect_frames(std::max(frame_bytes_max(), options.request_bytes_max));
    if (x_authenticator == nullptr) {
        x_stream->inspect_frames(api::scan_produce_frame);
    }
    x_stream->set_handler(this);
}

std::size_t Connection::frame_bytes_max() const {
    return x_authenticator != nullptr && x_authenticator->identity() == nullptr
               ? x_options.logins->frame_bytes_max
               : x_options.request_bytes_max;
}

void Connection::limit_stream() {
    const std::size_t held = x_login_buffer ? x_login_buffer->reserve() : frame_bytes_max();
    // Answers are queued one at a time once the queue is full, so it holds the mark and one answer at most.
    x_stream->set_limits(
        {.input_bytes_max = held + kafka::kFrameLengthSize,
         .output_bytes_high = x_fetches_records ? kUnsentHighWithRecords : kUnsentHigh,
         .output_bytes_max = std::numeric_limits<std::size_t>::max()});
}

Connection::~Connection() {
    *x_alive = false;
    ++x_counters.closed;
    x_services.loop.cancel(x_unmute);
    x_services.loop.cancel(x_linger);
    x_services.loop.cancel(x_login_timer);
    tell_gone();
}

std::size_t Connection::on_bytes(BytesView bytes) {
    x_last_active = x_services.loop.now();
    std::size_t consumed = 0;
    bool stream_has_more = false;
    while (takes_requests()) {
        const BytesView rest = bytes.subspan(consumed);
        wire::Reader reader(rest);
        const std::int32_t length = reader.int32();
        if (!reader.ok()) {
            break;
        }
        if (length < 0 || static_cast<std::size_t>(length) > frame_bytes_max()) {
            const std::string_view other = other_protocol(rest);
            refuse({Errc::too_large,
                    !other.empty() ? std::string(other)
                                   : fmt::format("a frame of {} bytes; at most {} are allowed",
                                                 length, frame_bytes_max())});
            break;
        }
        const auto size = static_cast<std::size_t>(length);
        if (reader.remaining() < size) {
            break;
        }
        const BytesView frame = rest.subspan(kafka::kFrameLengthSize, size);
        x_awaits_produce_queue = follows_queued_produce(frame);
        if (x_awaits_produce_queue) {
            break;
        }
        consumed += kafka::kFrameLengthSize + size;
        x_counters.bytes_in += kafka::kFrameLengthSize + size;
        runtime::FrameOrigin origin = x_stream->origin_of(frame);
        stream_has_more = origin.has_more;
        handle_frame(frame, std::move(origin));
    }
    if ((consumed < bytes.size() || stream_has_more) && !x_ended && !takes_requests()) {
        x_queued_since = x_last_active;
    } else if (!stream_has_more || x_ended) {
        x_queued_since.reset();
    }
    update_reading();
    return x_ended ? bytes.size() : consumed;
}

bool Connection::follows_queued_produce(BytesView frame) const {
    return x_produce_queue != nullptr && !x_produce_queue->empty() &&
           wire::Reader(frame).int16() != kafka::ProduceRequest::kApiKey;
}

std::shared_ptr<api::ProduceQueue> Connection::produce_queue() {
    if (x_produce_queue == nullptr) {
        x_produce_queue = std::make_shared<api::ProduceQueue>(x_services, [this, alive = x_alive] {
            if (*alive) {
                update_reading();
            }
        });
    }
    return x_produce_queue;
}

void Connection::handle_frame(BytesView frame, runtime::FrameOrigin origin) {
    ++x_counters.requests;
    if (x_authenticator != nullptr && handle_login(frame)) {
        return;
    }
    auto request = kafka::parse_request_frame(frame);
    if (!request) {
        refuse(request.error());
        return;
    }
    auto slot = std::make_shared<Slot>(*this, x_alive);
    slot->header = std::move(request->header);
    slot->listener = x_options.listener;
    if (const sasl::Identity* user = x_authenticator ? x_authenticator->identity() : nullptr) {
        slot->principal.name = user->name;
        slot->by_delegation_token = user->by_delegation_token;
    } else if (x_options.certified) {
        slot->principal = *x_options.certified;
    }
    slot->client_host = x_client_host;
    slot->request_bytes = frame.size();
    slot->queued = x_last_active - x_queued_since.value_or(x_last_active);
    x_slots.push_back(slot);
    x_is_kept_open = x_is_kept_open || is_of_consumer_or_broker(slot->header.key);
    if (slot->header.key == kafka::ApiKey::produce) {
        slot->origin = std::move(origin);
        slot->produce_queue = produce_queue();
    } else if (slot->header.key == kafka::ApiKey::fetch) {
        if (x_idle_partitions == nullptr) {
            x_idle_partitions = std::make_shared<api::IdlePartitions>();
        }
        slot->idle_partitions = x_idle_partitions;
    } else if (slot->header.key == kafka::ApiKey::share_fetch) {
        slot->connection_end = &x_end_hook;
    }
    api::dispatch(x_services, slot, request->body);
    // A request that waits for its acknowledgement must not keep its bytes in memory.
    slot->origin = {};
    slot->produce_queue = nullptr;
    // Any number of a follower's reports may come while its fetch waits.
    if (slot->done() && !slot->has_answer()) {
        std::erase(x_slots, slot);
    }
    // Before the answer too: requests that are already on their way would pass the quota.
    mute(slot->throttle);
}

bool Connection::handle_login(BytesView frame) {
    const bool was_known = x_authenticator->identity() != nullptr;
    Authenticator::Step step =
        x_authenticator->take(frame, x_services.loop.now(), x_services.loop.wall_now());
    if (step.failure) {
        fail_login(*step.failure, std::move(step.answer));
        return true;
    }
    if (!was_known && x_authenticator->identity() != nullptr) {
        x_services.loop.cancel(std::exchange(x_login_timer, runtime::TimerId::none));
        x_login_buffer.reset();
        x_stream->inspect_frames(api::scan_produce_frame);
    }
    if (!was_known) {
        limit_stream();
    }
    if (step.answer) {
        answer_login(std::move(*step.answer));
    }
    return !step.is_request;
}

// Nothing more is read. The pause slows down whoever tries passwords.
void Connection::fail_login(const Error& why, std::optional<wire::Writer> answer) {
    hold_requests(true);
    ++x_counters.refused;
    log_limited(LogLevel::info, "connection", x_services.loop.now(), "closing {} on {}: {}",
                x_stream->peer().to_string(), x_options.listener, why.message);
    x_services.loop.cancel(x_login_timer);
    x_login_timer = x_services.loop.run_after(x_options.logins->failure_delay,
                                              [this, answer = std::move(answer)]() mutable {
                                                  if (answer) {
                                                      answer_login(std::move(*answer));
                                                  }
                                                  close();
                                              });
}

// Behind the answers to earlier requests, which a re-authentication may follow.
void Connection::answer_login(wire::Writer answer) {
    const auto slot = std::make_shared<Slot>(*this, x_alive);
    x_slots.push_back(slot);
    slot->send(std::move(answer), {});
}

bool Connection::awaits_client() const {
    return x_slots.empty() || x_slots.front()->done();
}

std::size_t Connection::queued_responses() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(x_slots, [](const auto& slot) { return slot->has_answer(); }));
}

void Connection::send_ready() {
    while (!x_slots.empty() && x_slots.front()->done() &&
           (x_ended || !x_stream->write_queue_full())) {
        const std::shared_ptr<Slot> slot = std::move(x_slots.front());
        x_slots.pop_front();
        x_finished_bytes -= slot->frame().size();
        if (slot->meter) {
            slot->meter->count_queues(slot->queued, x_services.loop.now() - slot->done_at);
        }
        if (slot->has_answer() && !x_ended) {
            send(std::move(slot->frame()), slot->pieces());
        }
    }
    if ((x_half_closed || x_is_draining) && x_slots.empty()) {
        close();
    }
    update_reading();
}

void Connection::send(wire::Writer frame, std::vector<api::FilePiece>& pieces) {
    x_counters.bytes_out += frame.size_with_gaps();
    if (frame.gaps().empty()) {
        x_stream->write(frame.take());
        return;
    }
    if (!x_fetches_records && frame.size_with_gaps() - frame.size() >= kManyRecordBytes) {
        x_fetches_records = true;
        limit_stream();
    }
    const std::vector<wire::Gap> gaps = frame.gaps();
    const SharedBytes bytes(frame.take());
    std::size_t at = 0;
    const auto write_up_to = [&](std::size_t end) {
        if (end > at) {
            x_stream->write_shared(bytes.slice(at, end - at));
            at = end;
        }
    };
    for (const wire::Gap& gap : gaps) {
        write_up_to(gap.position);
        api::FilePiece& piece = pieces[gap.id];
        if (piece.file != nullptr) {
            x_stream->write_file(std::move(piece.file), piece.position, piece.size);
        }
        for (SharedBytes& slice : piece.memory) {
            x_stream->write_shared(std::move(slice));
        }
    }
    write_up_to(bytes.size());
}

void Connection::refuse(const Error& why) {
    if (x_ended) {
        return;
    }
    ++x_counters.refused;
    log_limited(LogLevel::info, "connection", x_services.loop.now(), "closing {}: {}",
                x_stream->peer().to_string(), why.message);
    close();
}

void Connection::close() {
    if (!std::exchange(x_ended, true)) {
        x_stream->close();
        tell_gone();
        limit_lingering(kLingerMax);
    }
}

void Connection::renew_if_producer() {
    if (!x_is_kept_open && !x_ended) {
        x_is_draining = true;
        send_ready();
    }
}

void Connection::on_end_of_input() {
    x_half_closed = true;
    // A controller closes its connection when it gives an order up. Later orders may overtake it.
    for (const std::shared_ptr<Slot>& slot : x_slots) {
        if (slot->header.key == kafka::ApiKey::leader_and_isr ||
            slot->header.key == kafka::ApiKey::stop_replica) {
            slot->tell_gone();
        }
    }
    run_end_hook();
    limit_lingering(kLingerMax);
    send_ready();
}

void Connection::limit_lingering(Duration time) {
    if (x_linger == runtime::TimerId::none) {
        x_linger = x_services.loop.run_after(time, [this] { end(); });
    }
}

void Connection::mute(Duration time) {
    if (time <= 0s || x_services.loop.now() + time <= x_muted_until) {
        return;
    }
    x_muted_until = x_services.loop.now() + time;
    x_services.loop.cancel(x_unmute);
    x_unmute = x_services.loop.run_at(x_muted_until, [this] {
        x_unmute = runtime::TimerId::none;
        update_reading();
    });
    update_reading();
}

void Connection::on_closed(const Status& why) {
    if (x_login_buffer && !x_ended && !why && why.error().code == Errc::too_large) {
        ++x_counters.refused;
        log_limited(LogLevel::warning, "connection", x_services.loop.now(),
                    "closing {} on {}: too much data before its login: {}; the connections that "
                    "have not logged in share {} MiB",
                    x_stream->peer().to_string(), x_options.listener, why.error().message,
                    LoginBuffer::kBudgetBytes >> 20);
    }
    end();
}

void Connection::on_writable() {
    x_last_active = x_services.loop.now();
    send_ready();
}

void Connection::end() {
    x_ended = true;
    tell_gone();
    if (x_on_end) {
        x_services.loop.post([alive = x_alive, on_end = std::exchange(x_on_end, nullptr)] {
            if (*alive) {
                on_end();
            }
        });
    }
}

void Connection::tell_gone() {
    for (const std::shared_ptr<Slot>& slot : x_slots) {
        slot->tell_gone();
    }
    run_end_hook();
}

void Connection::run_end_hook() {
    if (const auto then = std::exchange(x_end_hook.then, nullptr)) {
        then();
    }
}

void Connection::hold_requests(bool hold) {
    x_holds = hold ? x_holds + 1 : x_holds - 1;
    if (!hold) {
        update_reading();
    }
}

bool Connection::takes_requests() const {
    if (x_produce_queue != nullptr && !x_produce_queue->empty() &&
        (x_awaits_produce_queue || x_produce_queue->is_full())) {
        return false;
    }
    return !x_ended && !x_is_draining && x_holds == 0 && x_unmute == runtime::TimerId::none &&
           x_slots.size() < x_options.requests_max && x_finished_bytes <= kUnsentHigh &&
           !x_stream->write_queue_full();
}

void Connection::update_reading() {
    const bool wants_pause = !takes_requests();
    if (wants_pause == x_paused || x_ended) {
        return;
    }
    x_paused = wants_pause;
    if (wants_pause) {
        x_stream->pause_reading();
    } else {
        x_stream->resume_reading();
    }
}

}  // namespace millrace::broker::server
