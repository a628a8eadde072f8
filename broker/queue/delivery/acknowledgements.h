// What a share consumer says about the records that it has acquired.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "lib/kafka/error_code.h"

namespace millrace::broker::queue {

// The numbers are those of the protocol.
enum class AcknowledgeType : std::int8_t { gap, accept, release, reject, renew };

struct Acknowledgement {
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;
    std::span<const std::int8_t> types;  // one for all offsets, or one for each
};

// An error code of the protocol and its message, which is a literal.
struct Refusal {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string_view message = {};

    explicit operator bool() const { return error != kafka::ErrorCode::none; }
};

// Checks the form of one partition's acknowledgements. The only error is invalid_request.
Refusal check_form(std::span<const Acknowledgement> acknowledgements, bool is_renew_request);

}  // namespace millrace::broker::queue
