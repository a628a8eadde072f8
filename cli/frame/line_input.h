// Lines from standard input without blocking the loop: terminals and pipes are watched, files are read piece by piece.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/runtime/epoll/epoll_loop.h"

namespace millrace::cli {

// Whether a read of standard input would return at once.
bool is_input_readable();

enum class LineStyle {
    java,
    saved,  // UTF-16 with a byte order mark is passed on as UTF-8
    bytes,  // a "\r" without a "\n" is a part of its line
};

class LineInput final : private runtime::Watched {
 public:
    // A longer line ends the input with too_large.
    static constexpr std::size_t kLineBytesMax = 64 << 20;

    explicit LineInput(runtime::EpollLoop& loop, LineStyle style = LineStyle::java)
        : x_loop(loop), x_style(style) {}
    ~LineInput() override;
    LineInput(const LineInput&) = delete;
    LineInput& operator=(const LineInput&) = delete;

    // on_line gets each line without its end ("\n", "\r" or "\r\n"), borrowed for the call.
    // on_end comes last, with the error that ended the input, if any.
    void start(std::function<void(std::string_view)> on_line, std::function<void(Status)> on_end);
    // While paused no lines come, save those of the piece at hand.
    void pause() { x_paused = true; }
    void resume();
    bool ended() const { return x_ended; }

 private:
    void on_events(std::uint32_t events) override;
    void read_pieces();
    void read_later();
    Status take(std::string_view piece);
    Status take_utf16(std::string_view piece);
    void end(Status why);

    runtime::EpollLoop& x_loop;
    LineStyle x_style;
    std::string x_utf16;  // the byte order mark, and the bytes of an incomplete character
    std::function<void(std::string_view)> x_on_line;
    std::function<void(Status)> x_on_end;
    std::unique_ptr<char[]> x_buffer;
    std::optional<runtime::WatchId> x_watch;  // none: a file, which is always readable
    std::string x_rest;
    bool x_after_return = false;  // the last line ended with "\r", so a "\n" may follow
    bool x_paused = false;
    bool x_ended = false;
    bool x_scheduled = false;
    std::shared_ptr<int> x_alive = std::make_shared<int>(0);
};

}  // namespace millrace::cli
