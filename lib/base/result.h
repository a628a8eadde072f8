// Operating failures (a disk, a peer, bad input): values that the caller must look at.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace millrace {

// A code exists only where some caller reacts to it in its own way.
enum class Errc {
    invalid_argument,  // the caller's or the user's value is outside what is allowed
    malformed,         // bytes from a peer or a disk do not follow their format
    not_found,         // the named thing is not there
    already_exists,    // the named thing is there already
    io_error,          // the operating system refused; never retried for fsync
    disk_full,         // ENOSPC or EDQUOT
    address_in_use,    // another process listens there
    connection_lost,   // the peer is gone or cannot be reached
    timed_out,         // no answer in the time given
    too_large,         // above a declared limit
    unsupported,       // well formed, and not offered here
    conflict,          // the state has changed since it was read
    busy,              // a bounded queue or pool is full, or a lock is held
    overloaded,        // a server asks for a pause, which says nothing about the request
    shutting_down,     // the process refuses new work
    sealed,            // an isolated check may not open the file or the URL
    would_block,       // the call would have to wait for a disk, and its caller must not
};

// Lower-case name of the code, as it stands above.
std::string_view name_of(Errc code);

struct Error {
    Errc code = Errc::invalid_argument;
    std::string message;  // what, where, why; one line, no full stop at the end
    // An io_error that a retry cannot cure, because permissions or the mount forbid the call.
    bool is_denied = false;
    // The error code or HTTP status with which a peer refused the request, or 0.
    std::int32_t peer_code = 0;

    // "message (code)".
    std::string to_string() const;
};

template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
    using std::expected<T, Error>::expected;
};

using Status = Result<void>;

// fail(Errc::not_found, "no topic named x") converts to every Result<T>.
inline std::unexpected<Error> fail(Errc code, std::string message) {
    return std::unexpected<Error>(Error{code, std::move(message)});
}
inline std::unexpected<Error> fail(Error error) {
    return std::unexpected<Error>(std::move(error));
}

// Puts `where` and a colon before the message of an error. `code`, if given, replaces its code.
template <class T>
Result<T> with_context(std::string_view where, Result<T> result, std::optional<Errc> code = {}) {
    if (result) {
        return result;
    }
    Error error = std::move(result).error();
    error.code = code.value_or(error.code);
    error.message = std::string(where) + ": " + error.message;
    return fail(std::move(error));
}

}  // namespace millrace

// TRY(result) yields the value, or returns the error from the enclosing function. For Status it stands alone: TRY(status).
#define TRY(...)                                                     \
    ({                                                               \
        auto try_result_ = (__VA_ARGS__);                            \
        if (!try_result_) [[unlikely]] {                             \
            return ::millrace::fail(std::move(try_result_).error()); \
        }                                                            \
        ::millrace::take_value(std::move(try_result_));              \
    })

namespace millrace {
template <class T>
T take_value(Result<T>&& result) {
    return std::move(*result);
}
inline void take_value(Status&&) {}
}  // namespace millrace
