#include "broker/backup/service/command_tickets.h"

namespace millrace::broker::backup {
namespace {

constexpr std::size_t kCommandsRunningMax = 8;
constexpr std::size_t kTicketsMax = 64;
constexpr Duration kTicketWait = 1s;
constexpr Duration kOutcomeKeptFor = 60s;

}  // namespace

CommandTickets::~CommandTickets() {
    for (auto& [number, ticket] : x_tickets) {
        x_loop.cancel(ticket.timer);
        if (ticket.waiting) {
            ticket.waiting(
                refusal_of<Response>({Errc::shutting_down, "the controller has changed"}));
        }
    }
}

void CommandTickets::begin(Job<Response> job, std::shared_ptr<archive::Progress> progress,
                           Reply reply) {
    std::erase_if(x_tickets, [this](const auto& entry) {
        return entry.second.outcome && x_loop.now() - entry.second.asked_at > kOutcomeKeptFor;
    });
    if (x_jobs.size() >= kCommandsRunningMax || x_tickets.size() >= kTicketsMax) {
        reply(refusal_of<Response>({Errc::busy, "too many backup commands are running"}));
        return;
    }
    const std::int64_t number = x_loop.random().between(1, INT64_MAX / 2);
    x_tickets[number].progress = std::move(progress);
    await(number, std::move(reply));
    x_jobs.start(std::move(job), [this, number](Result<Response> outcome) {
        x_tickets.at(number).outcome =
            outcome ? *std::move(outcome) : refusal_of<Response>(outcome.error());
        answer(number);
    });
}

void CommandTickets::await(std::int64_t ticket, Reply reply) {
    answer(ticket);
    const auto found = x_tickets.find(ticket);
    if (found == x_tickets.end()) {
        reply(refusal_of<Response>(
            {Errc::shutting_down, "this controller does not run that command"}));
        return;
    }
    found->second.waiting = std::move(reply);
    found->second.asked_at = x_loop.now();
    if (found->second.outcome) {
        answer(ticket);
    } else {
        found->second.timer = x_loop.run_after(kTicketWait, [this, ticket] { answer(ticket); });
    }
}

void CommandTickets::answer(std::int64_t ticket) {
    const auto found = x_tickets.find(ticket);
    if (found == x_tickets.end() || !found->second.waiting) {
        return;
    }
    Ticket& own = found->second;
    x_loop.cancel(std::exchange(own.timer, runtime::TimerId::none));
    const Reply reply = std::exchange(own.waiting, nullptr);
    if (own.outcome) {
        reply(*x_tickets.extract(found).mapped().outcome);
    } else {
        reply({.ticket = ticket,
               .done_bytes = own.progress->done_bytes,
               .total_bytes = own.progress->total_bytes});
    }
}

}  // namespace millrace::broker::backup
