#include "broker/api/call/refusals.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/kafka/request_frame.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;

constexpr auto kReportedErrors = std::to_array(
    {// Records
     ErrorCode::corrupt_message, ErrorCode::invalid_record, ErrorCode::invalid_timestamp,
     ErrorCode::message_too_large, ErrorCode::record_list_too_large,
     ErrorCode::invalid_required_acks, ErrorCode::invalid_topic_exception,
     ErrorCode::unsupported_compression_type, ErrorCode::unsupported_for_message_format,
     ErrorCode::not_enough_replicas, ErrorCode::policy_violation,
     // Producers
     ErrorCode::out_of_order_sequence_number, ErrorCode::invalid_producer_epoch,
     ErrorCode::producer_fenced, ErrorCode::invalid_producer_id_mapping,
     ErrorCode::invalid_txn_state, ErrorCode::transaction_abortable,
     ErrorCode::invalid_transaction_timeout,
     // Groups
     ErrorCode::unsupported_version, ErrorCode::invalid_request, ErrorCode::invalid_group_id,
     ErrorCode::group_id_not_found, ErrorCode::invalid_session_timeout,
     ErrorCode::inconsistent_group_protocol, ErrorCode::group_max_size_reached,
     ErrorCode::fenced_instance_id, ErrorCode::fenced_member_epoch,
     ErrorCode::unreleased_instance_id, ErrorCode::unsupported_assignor,
     ErrorCode::invalid_regular_expression, ErrorCode::unknown_member_id,
     ErrorCode::illegal_generation, ErrorCode::offset_metadata_too_large,
     ErrorCode::invalid_commit_offset_size});

}  // namespace

bool is_reported(ErrorCode error) {
    return error != ErrorCode::none && std::ranges::count(kReportedErrors, error) > 0;
}

events::Event refusal_event(std::int16_t api_key, std::string_view client_id, events::Asker by,
                            events::Subject subject, ErrorCode error, std::string_view why) {
    constexpr events::Kind kRefused{"client_refused", "request"};
    why = why.empty() ? message_of(error) : why;
    why.remove_suffix(why.ends_with('.') ? 1 : 0);
    return {.kind = kRefused,
            .subject = std::move(subject),
            .what = fmt::format("{} of client id {:.120} is refused with {}",
                                name_of(static_cast<kafka::ApiKey>(api_key)), client_id,
                                name_of(error)),
            .detail = std::string(why),
            .by = std::move(by)};
}

std::string needs_level(kafka::Feature feature) {
    return fmt::format("{0} is 0; raise it with kafka-features.sh upgrade --feature {0}=1",
                       kafka::info_of(feature).name);
}

}  // namespace millrace::broker::api
