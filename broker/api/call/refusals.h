// Reports clients that are refused for a reason that somebody has to correct. Many clients show
// only the name of the error, or nothing. The audit log has the refusals by ACLs.
#pragma once

#include <string_view>

#include "broker/events/event.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/features.h"

namespace millrace::broker::api {

// False for the errors of normal operation, such as that of a former leader.
bool is_reported(kafka::ErrorCode error);
events::Event refusal_event(std::int16_t api_key, std::string_view client_id, events::Asker by,
                            events::Subject subject, kafka::ErrorCode error, std::string_view why);
// Why a client of this feature's protocol is refused at level 0.
std::string needs_level(kafka::Feature feature);

template <class Request>
class Call;

// Without `why`, the event has the usual cause of the error.
template <class Request>
void report_refusal(events::Sink sink, const Call<Request>& call, const events::Subject& subject,
                    kafka::ErrorCode error, std::string_view why = {}) {
    if (is_reported(error)) {
        sink.emit(
            refusal_event(Request::kApiKey, call.client_id(), call.asker(), subject, error, why));
    }
}

}  // namespace millrace::broker::api
