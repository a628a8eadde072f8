#include "cli/frame/line_input.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "lib/base/saved_text.h"
#include "lib/runtime/posix/posix_error.h"

namespace millrace::cli {
namespace {

constexpr std::size_t kPieceBytes = 128 * 1024;
// Pieces of one turn, so that the network gets its share.
constexpr int kPiecesOfTurn = 4;

}  // namespace

bool is_input_readable() {
    pollfd wanted{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    return ::poll(&wanted, 1, 0) > 0;
}

LineInput::~LineInput() {
    if (x_watch) {
        x_loop.unwatch(STDIN_FILENO, *x_watch);
    }
}

void LineInput::start(std::function<void(std::string_view)> on_line,
                      std::function<void(Status)> on_end) {
    x_on_line = std::move(on_line);
    x_on_end = std::move(on_end);
    x_buffer = std::make_unique<char[]>(kPieceBytes);
    if (const auto watch = x_loop.watch(STDIN_FILENO, *this)) {
        x_watch = *watch;
    }
    read_later();
}

void LineInput::resume() {
    if (x_paused) {
        x_paused = false;
        read_later();
    }
}

void LineInput::on_events(std::uint32_t) {
    read_later();
}

void LineInput::read_later() {
    if (x_scheduled || x_ended) {
        return;
    }
    x_scheduled = true;
    x_loop.post([this, alive = std::weak_ptr(x_alive)] {
        if (!alive.expired()) {
            x_scheduled = false;
            read_pieces();
        }
    });
}

void LineInput::read_pieces() {
    for (int i = 0; i < kPiecesOfTurn; ++i) {
        if (x_paused || x_ended || (x_watch && !is_input_readable())) {
            return;
        }
        const ssize_t count = runtime::retry_interrupted(
            [this] { return ::read(STDIN_FILENO, x_buffer.get(), kPieceBytes); });
        if (count < 0 && errno != EAGAIN) {
            end(runtime::fail_errno(errno, "read", "standard input"));
            return;
        }
        if (count < 0) {
            return;
        }
        if (count == 0) {
            if (!x_rest.empty()) {
                x_on_line(std::exchange(x_rest, {}));
            }
            end({});
            return;
        }
        const std::string_view piece(x_buffer.get(), static_cast<std::size_t>(count));
        if (Status taken = x_style == LineStyle::saved ? take_utf16(piece) : take(piece); !taken) {
            end(std::move(taken));
            return;
        }
    }
    read_later();
}

Status LineInput::take_utf16(std::string_view piece) {
    x_utf16 += piece;
    const bool is_big_endian = x_utf16.starts_with("\xfe\xff");
    if (!is_big_endian && !x_utf16.starts_with("\xff\xfe")) {
        x_style = LineStyle::java;
        return take(piece);
    }
    std::size_t whole = x_utf16.size() / 2 * 2;
    const auto high_byte = static_cast<unsigned char>(x_utf16[whole - (is_big_endian ? 2 : 1)]);
    whole -= (high_byte & 0xfc) == 0xd8 ? 2 : 0;  // the first half of a surrogate pair
    const auto text = decode_saved_text(std::string_view(x_utf16).substr(0, whole));
    x_utf16.erase(2, whole - 2);
    return text ? take(*text)
                : fail(Errc::malformed,
                       "what follows is UTF-32 or damaged UTF-16; save it as UTF-8");
}

Status LineInput::take(std::string_view piece) {
    while (!piece.empty() && !x_ended) {
        if (std::exchange(x_after_return, false) && piece.front() == '\n') {
            piece.remove_prefix(1);
            continue;
        }
        const auto stop = std::ranges::find_if(piece, [this](char c) {
            return c == '\n' || (c == '\r' && x_style != LineStyle::bytes);
        });
        const std::string_view part(piece.begin(), stop);
        if (stop == piece.end() || !x_rest.empty()) {
            if (x_rest.size() + part.size() > kLineBytesMax) {
                return fail(Errc::too_large,
                            fmt::format("a line of more than {} bytes", kLineBytesMax));
            }
            x_rest += part;
        }
        if (stop == piece.end()) {
            return {};
        }
        x_after_return = *stop == '\r';
        piece.remove_prefix(part.size() + 1);
        const std::string_view line = x_rest.empty() ? part : x_rest;
        x_on_line(line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0)));
        x_rest.clear();
    }
    return {};
}

void LineInput::end(Status why) {
    if (!x_ended) {
        x_ended = true;
        x_on_end(std::move(why));
    }
}

}  // namespace millrace::cli
