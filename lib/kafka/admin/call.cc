#include "lib/kafka/admin/call.h"

#include "lib/kafka/admin/cluster.h"

namespace millrace::kafka::admin {
namespace {

struct EnvelopeCall final : ClusterClient::Call {
    EnvelopeCall(Envelope sent, Envelope::Receiver then)
        : Call(sent.key, sent.versions, sent.retries_most),
          envelope(std::move(sent)),
          receiver(std::move(then)) {}

    void encode(wire::Writer& writer, std::int16_t version) const override {
        envelope.encode(writer, version);
    }
    ErrorCode deliver(RawAnswer& answer, Client&) override { return receiver(envelope, answer); }
    void give_up(Error why) override { receiver(envelope, fail(std::move(why))); }

    Envelope envelope;
    Envelope::Receiver receiver;
};

}  // namespace

Status check_code(std::int16_t code, const std::optional<std::string>& message) {
    if (code == 0) {
        return {};
    }
    const std::string_view usual = message_of(error_from_wire(code));
    return fail({.code = Errc::invalid_argument,
                 .message = message && !message->empty() ? *message : std::string(usual),
                 .peer_code = code});
}

Error missing_item() {
    return peer_error(Errc::invalid_argument, ErrorCode::unknown_server_error,
                      "The broker's response has no result for it.");
}

ErrorCode refusal_of(const Error& error) {
    return error.code == Errc::invalid_argument ? peer_code_of(error) : ErrorCode::none;
}

bool Envelope::repeats(ErrorCode refusal, bool is_of_item) const {
    if (refusal == ErrorCode::not_controller && std::holds_alternative<TheController>(target)) {
        return repeat >= Repeat::moved;
    }
    return is_retriable(refusal) && repeat >= (is_of_item ? Repeat::items : Repeat::request);
}

void dispatch(ClusterClient& client, Envelope envelope, Envelope::Receiver receiver) {
    const Target target = envelope.target;
    auto call = std::make_unique<EnvelopeCall>(std::move(envelope), std::move(receiver));
    if (!call->envelope.needs) {
        return client.start(std::move(call), target);
    }
    Call<> check = require_feature(*call->envelope.needs);
    check.envelope.retries_most = call->envelope.retries_most;
    std::move(check).send(client, [&client, target, call = std::move(call)](Status has) mutable {
        has ? client.start(std::move(call), target) : call->give_up(std::move(has).error());
    });
}

void dispatch(Client& client, Envelope envelope, Envelope::Receiver receiver) {
    client.send_raw({.key = envelope.key,
                     .versions = envelope.versions,
                     .encode = std::move(envelope.encode),
                     .then = [receiver = std::move(receiver)](Result<RawAnswer> answer) mutable {
                         receiver({.repeat = Repeat::never}, std::move(answer));
                     }});
}

}  // namespace millrace::kafka::admin
