#include "broker/api/call/handlers.h"

namespace millrace::broker::api {

// Logins are the work of server/authenticator. These requests get here only on a listener without
// SASL, or from a client that has logged in already.

void handle_sasl_handshake(Services&, kafka::SaslHandshakeRequest,
                           Call<kafka::SaslHandshakeRequest> call) {
    kafka::SaslHandshakeResponse response;
    response.error_code = wire_code(ErrorCode::illegal_sasl_state);
    call.respond(response);
}

void handle_sasl_authenticate(Services&, kafka::SaslAuthenticateRequest,
                              Call<kafka::SaslAuthenticateRequest> call) {
    kafka::SaslAuthenticateResponse response;
    response.error_code = wire_code(ErrorCode::illegal_sasl_state);
    response.error_message = "this listener does not use SASL, or the client has logged in already";
    call.respond(response);
}

}  // namespace millrace::broker::api
