// The answers of the REST API, and its error codes.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace millrace::registry {

// The first three digits are the HTTP status.
enum class Code : std::int32_t {
    bad_request = 400,
    no_route = 404,
    wrong_method = 405,
    unauthenticated = 40101,
    forbidden = 40301,
    no_subject = 40401,
    no_version = 40402,
    no_schema = 40403,
    subject_soft_deleted = 40404,
    subject_not_soft_deleted = 40405,
    version_soft_deleted = 40406,
    version_not_soft_deleted = 40407,
    no_config = 40408,
    no_mode = 40409,
    incompatible = 40901,
    bad_schema = 42201,
    bad_version = 42202,
    bad_level = 42203,
    bad_mode = 42204,
    not_permitted = 42205,
    still_referenced = 42206,
    bad_subject = 42208,
    store_failed = 50001,
    timed_out = 50002,
    forwarding_failed = 50003,
    no_writer = 50004,
    overloaded = 50301,
};

struct Reply {
    int status = 200;
    std::string body;
};

Reply refusal(Code code, std::string_view message);

template <class T>
using OrRefusal = std::expected<T, Reply>;
using Verdict = OrRefusal<void>;

inline std::unexpected<Reply> refuse(Code code, std::string_view message) {
    return std::unexpected(refusal(code, message));
}

template <class T>
T accepted_value(OrRefusal<T>&& checked) {
    return *std::move(checked);
}
inline void accepted_value(const Verdict&) {}

}  // namespace millrace::registry

// TRY for an OrRefusal.
#define OR_REFUSE(...)                                             \
    ({                                                             \
        auto checked_ = (__VA_ARGS__);                             \
        if (!checked_) {                                           \
            return std::unexpected(std::move(checked_).error());   \
        }                                                          \
        ::millrace::registry::accepted_value(std::move(checked_)); \
    })
