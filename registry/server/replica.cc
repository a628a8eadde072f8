#include "registry/server/replica.h"

#include <fmt/format.h>

#include "lib/base/limited_log.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::registry {
namespace {

constexpr Duration kForwardRetry = 250ms;
constexpr Duration kCatchUpTime = 2s;
constexpr Duration kTendingPause = 5s;
constexpr int kWriteTries = 3;
// Even with the longest names, so many fit into a batch with a change.
constexpr std::size_t kMarksWithChangeMax = 10;

bool is_from_a_non_writer(const Reply& reply) {
    const auto body = reply.status == 500 ? read_object(reply.body) : OrderedJson();
    return body && number_in(*body, "error_code") == static_cast<std::int32_t>(Code::no_writer);
}

// Its sender may have repeated such a change at a writer that came between.
bool is_for_other_term(const runtime::HttpRequest& request, const Election::Writer& self) {
    const auto header = request.headers.find(kGenerationHeader);
    if (header == request.headers.end() || !request.headers.contains(kForwardedHeader)) {
        return false;
    }
    const std::int32_t generation = parse_integer<std::int32_t>(header->second).value_or(-1);
    return generation < self.own_since || generation > self.generation;
}

// A second deletion could hit another version, or be refused although the first has succeeded.
bool may_repeat(const Call& call) {
    return call.route == Route::add_version || call.route == Route::set_config ||
           call.route == Route::set_mode;
}

}  // namespace

Replica::Replica(runtime::Loop& loop, runtime::Network& network, runtime::Network& peers,
                 const Options& options, const Formats& formats)
    : x_loop(loop),
      x_options(options),
      x_reader(loop, network, options),
      x_writer(loop, network, options, x_reader),
      x_election(loop, network, options),
      x_logins(options.has_logins() ? std::make_unique<Logins>(loop, network, options) : nullptr),
      x_write_ended(loop),
      x_pause(loop),
      x_forwarder(loop, peers, options.has_tls),
      x_examiner(loop, formats, options.parses_on_threads) {
    if (options.joins_at_start) {
        x_election.start();
    }
    x_tending.start(tend_topic(), [](const Status&) {});
}

jobs::Job<> Replica::tend_topic() {
    for (;;) {
        const Status tended = co_await x_writer.tend(x_loop.now() + kTendingPause);
        x_is_topic_healthy = tended && !x_writer.has_ledger_failed();
        if (!tended && is_ready()) {
            log_limited(LogLevel::warning, kLogComponent, x_loop.now(),
                        "The check of the topic has failed: {}", tended.error().message);
        }
        (void)co_await x_pause.wait(kTendingPause);
    }
}

void Replica::add_metrics(runtime::MetricText& out) const {
    std::size_t schemas = 0;
    for (const auto& [context, ids] : x_reader.state().contexts()) {
        schemas += ids.size();
    }
    out.single("millrace_registry_ready", "1 if the topic has been read.", is_ready());
    out.single("millrace_registry_topic_healthy", "0 if a topic is unusable or not compacted.",
               x_is_topic_healthy);
    out.single("millrace_registry_is_writer", "1 on the elected replica.", x_election.is_writer());
    out.single("millrace_registry_writer_missing", "1 while an election has found no writer.",
               x_election.misses_writer());
    out.single("millrace_registry_subjects", "Subjects.", x_reader.state().subjects().size());
    out.single("millrace_registry_schemas", "Ids that have a schema.", schemas);
}

jobs::Job<Reply> Replica::serve(runtime::HttpRequest http, std::string peer, Certified certified) {
    Request request{.http = std::move(http), .deadline = x_loop.now() + kRequestTime};
    // Probes ask for the root, which shows only whether the topic has been read.
    if (x_logins && request.http.path != "/") {
        auto session =
            co_await x_logins->log_in(request.http.headers, std::move(certified), request.deadline);
        if (!session && session.error().code == Errc::invalid_argument) {
            log_limited(LogLevel::warning, kLogComponent, x_loop.now(),
                        "A request from {} is refused: {}", peer, session.error().message);
            co_return refusal(Code::unauthenticated,
                              "This registry needs the credentials of a Kafka user");
        }
        request.session = CO_TRY(with_context("cannot check the login", std::move(session)));
    } else {
        request.http.headers.erase("authorization");  // it is forwarded only if it is needed
        request.http.headers.erase(kCallerHeader);
    }
    auto call = Call::read(request.http);
    if (!call) {
        co_return call.error();
    }
    request.call = std::move(*call);
    if (!x_reader.is_loaded()) {
        CO_TRY(co_await x_reader.catch_up(request.deadline));
    }
    if (request.call.is_change()) {
        co_return co_await change(request);
    }
    co_return CO_TRY(co_await evaluate_current(request)).reply;
}

jobs::Job<Decision> Replica::evaluate(const Request& request, bool may_write) {
    std::optional<Findings> findings;
    while (x_loop.now() < request.deadline) {
        if (!x_reader.is_loaded()) {
            CO_TRY(co_await x_reader.catch_up(request.deadline));
        }
        Rights rights = request.session ? Rights(request.session->operations, x_options.topic,
                                                 x_reader.state(), request.call)
                                        : Rights();
        Decision decision =
            decide({x_reader.state(), request.call, rights, findings ? &*findings : nullptr,
                    may_write, x_options.default_compatibility, x_options.validates_new_schemas,
                    x_options.serves_old_clients});
        if (!rights.unknown().empty()) {
            CO_TRY(with_context("cannot check the user's rights",
                                co_await x_logins->learn(*request.session, rights.unknown())));
        } else if (decision.examination) {
            findings = CO_TRY(
                co_await x_examiner.examine(std::move(*decision.examination), request.deadline));
        } else {
            co_return decision;
        }
    }
    if (findings && findings->refusal) {
        co_return Decision{.reply = *findings->refusal};
    }
    co_return fail(Errc::timed_out, "the request has waited too long");
}

jobs::Job<Decision> Replica::evaluate_current(const Request& request) {
    // A verdict must not miss a version or a level that another replica has just acknowledged.
    if (request.call.route == Route::test_compatibility) {
        CO_TRY(co_await x_reader.catch_up(request.deadline));
        co_return co_await evaluate(request, false);
    }
    const std::pair seen(x_reader.leadership(), x_reader.position());
    Decision decision = CO_TRY(co_await evaluate(request, false));
    if (decision.reply.status != 200) {
        CO_TRY(co_await x_reader.catch_up(request.deadline));
    } else if (decision.is_fallback) {
        // Without brokers, consumers still get the schema that this replica has.
        (void)co_await x_reader.catch_up(x_loop.now() + kCatchUpTime);
    } else {
        co_return decision;
    }
    if (seen != std::pair(x_reader.leadership(), x_reader.position())) {
        co_return co_await evaluate(request, false);
    }
    co_return decision;
}

jobs::Job<Reply> Replica::change(const Request& request) {
    if (!x_options.may_change_modes &&
        (request.call.route == Route::set_mode || request.call.route == Route::delete_mode)) {
        co_return refusal(Code::not_permitted,
                          "Modes cannot be changed with mode.mutability=false");
    }
    // The version may just have been deleted. Without brokers, producers still get the known id.
    if (request.call.route == Route::add_version) {
        (void)co_await x_reader.catch_up(x_loop.now() + kCatchUpTime);
    }
    // What the subject has needs no writer, and a caller without the right gets to none.
    if (request.call.route == Route::add_version || request.session) {
        const Decision known = CO_TRY(co_await evaluate_current(request));
        if ((known.reply.status == 200 && known.records.empty()) || known.reply.status == 403) {
            co_return known.reply;
        }
    }
    co_return co_await change_at_writer(request);
}

jobs::Job<Reply> Replica::change_at_writer(const Request& request) {
    for (;;) {
        const auto writer = co_await x_election.writer(request.deadline);
        if (!writer) {
            co_return refusal(Code::no_writer, writer.error().message);
        }
        if (writer->is_self && !is_for_other_term(request.http, *writer)) {
            const Reply reply = CO_TRY(co_await write_in_turn(request, *writer));
            if (!is_from_a_non_writer(reply) || request.call.is_forwarded) {
                co_return reply;
            }
            (void)co_await x_pause.wait(kForwardRetry);
            continue;
        }
        if (request.call.is_forwarded) {
            co_return refusal(Code::no_writer, "The replicas do not agree on their writer");
        }
        const auto reply = co_await x_forwarder.send(
            request.http, writer->url, writer->generation, request.deadline,
            [&] { return x_election.has_deposed(writer->url); });
        if (reply && !is_from_a_non_writer(*reply)) {
            // The caller's next request to this replica sees the change.
            (void)co_await x_reader.catch_up(request.deadline);
            co_return *reply;
        }
        const bool is_hopeless =
            !reply && (!may_repeat(request.call) || reply.error().code == Errc::invalid_argument);
        if (is_hopeless || x_loop.now() + kForwardRetry >= request.deadline) {
            co_return reply ? *reply
                            : refusal(Code::forwarding_failed,
                                      fmt::format("Forwarding to the writer {} has failed: {}",
                                                  writer->url, reply.error().message));
        }
        (void)co_await x_pause.wait(kForwardRetry);
    }
}

jobs::Job<Reply> Replica::write_in_turn(const Request& request, const Election::Writer& self) {
    while (x_is_writing) {
        if (x_loop.now() >= request.deadline) {
            co_return fail(Errc::timed_out, "earlier changes are still being written");
        }
        (void)co_await x_write_ended.wait(request.deadline - x_loop.now());
    }
    x_is_writing = true;
    Result<Reply> reply = co_await write(request, self);
    const auto deserves_retry = [&request](Errc code) {
        return code == Errc::conflict || (code == Errc::io_error && may_repeat(request.call));
    };
    for (int tries = 1; tries < kWriteTries && !reply && deserves_retry(reply.error().code);
         ++tries) {
        reply = co_await write(request, self);
    }
    x_is_writing = false;
    x_write_ended.notify();
    if (!reply && reply.error().code == Errc::unsupported) {
        co_return refusal(Code::not_permitted, "Nothing can be changed: " + reply.error().message);
    }
    co_return reply;
}

jobs::Job<Reply> Replica::write(const Request& request, const Election::Writer& self) {
    TopicWriter::Basis basis = CO_TRY(co_await x_writer.prepare(request.deadline));
    for (auto marks = x_reader.state().marks().unstored(); marks.size() > kMarksWithChangeMax;
         marks = x_reader.state().marks().unstored()) {
        marks.resize(std::min(marks.size(), kMarksAloneMax));
        CO_TRY(co_await x_writer.append(marks, basis, request.deadline));
        basis = CO_TRY(co_await x_writer.prepare(request.deadline));
    }
    const Decision decision = CO_TRY(co_await evaluate(request, true));
    if (!decision.records.empty()) {
        // The next writer may have made this change and later ones, which it must not undo. A
        // writer that is elected after this check can only write behind the basis.
        const bool is_elected = CO_TRY(co_await x_election.is_member(self.own_member));
        if (!is_elected) {
            co_return refusal(Code::no_writer, "This replica is no longer the writer");
        }
        CO_TRY(co_await x_writer.append(decision.records, basis, request.deadline));
        log_info(kLogComponent, "{} {}{}", request.http.method, unicode::excerpt(request.http.path),
                 request.session ? " by " + unicode::excerpt(request.session->user) : "");
    }
    co_return decision.reply;
}

}  // namespace millrace::registry
