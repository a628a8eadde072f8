// Commands that take longer than a request may wait. A client asks again with the ticket.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/backup/format/cut_check.h"

namespace millrace::broker::backup {

class CommandTickets {
 public:
    using Response = kafka::RunBackupCommandResponse;
    using Reply = std::function<void(Response)>;

    explicit CommandTickets(runtime::Loop& loop) : x_loop(loop) {}
    // Tells those that wait that this broker is no longer the controller.
    ~CommandTickets();
    CommandTickets(const CommandTickets&) = delete;
    CommandTickets& operator=(const CommandTickets&) = delete;

    void begin(Job<Response> job, std::shared_ptr<archive::Progress> progress, Reply reply);
    void await(std::int64_t ticket, Reply reply);

 private:
    struct Ticket {
        std::shared_ptr<archive::Progress> progress;
        std::optional<Response> outcome = std::nullopt;
        Reply waiting = nullptr;
        runtime::TimerId timer = runtime::TimerId::none;
        Instant asked_at{};
    };

    void answer(std::int64_t ticket);

    runtime::Loop& x_loop;
    std::map<std::int64_t, Ticket> x_tickets;
    jobs::Jobs x_jobs;
};

template <class Response>
Response refusal_of(const Error& error) {
    using enum kafka::ErrorCode;
    constexpr std::size_t kMessageBytesMax = 4000;
    const kafka::ErrorCode code = error.code == Errc::not_found          ? resource_not_found
                                  : error.code == Errc::shutting_down    ? not_controller
                                  : error.code == Errc::busy             ? request_timed_out
                                  : error.code == Errc::invalid_argument ? invalid_request
                                  : error.code == Errc::unsupported      ? invalid_request
                                                                         : unknown_server_error;
    return {.error_code = std::to_underlying(code),
            .error_message = error.message.substr(0, kMessageBytesMax)};
}

}  // namespace millrace::broker::backup
