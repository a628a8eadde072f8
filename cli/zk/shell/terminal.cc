#include "cli/zk/shell/terminal.h"

#include <signal.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <cstdlib>
#include <string_view>

#include "cli/frame/command.h"
#include "cli/frame/line_input.h"
#include "lib/runtime/posix/posix_error.h"

namespace millrace::cli {
namespace {

constexpr std::size_t kUsualColumns = 80;

// Each key is told at once and shown by nobody, as long as this lives.
class SingleKeys {
 public:
    SingleKeys() {
        x_changed = ::tcgetattr(STDIN_FILENO, &x_former) == 0;
        termios keys = x_former;
        keys.c_iflag &= ~static_cast<tcflag_t>(ICRNL | IXON);
        keys.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON | IEXTEN | ISIG);
        x_changed = x_changed && ::tcsetattr(STDIN_FILENO, TCSADRAIN, &keys) == 0;
    }
    ~SingleKeys() {
        if (x_changed) {
            ::tcsetattr(STDIN_FILENO, TCSADRAIN, &x_former);
        }
    }
    SingleKeys(const SingleKeys&) = delete;
    SingleKeys& operator=(const SingleKeys&) = delete;

 private:
    termios x_former{};
    bool x_changed = false;
};

std::size_t columns() {
    winsize size{};
    const bool told = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
    return told ? size.ws_col : kUsualColumns;
}

}  // namespace

Terminal::Terminal(EventRunner& runner) : x_runner(runner) {
    if (const auto watch = x_runner.loop().watch(STDIN_FILENO, *this)) {
        x_watch = *watch;
    }
}

Terminal::~Terminal() {
    if (x_watch) {
        x_runner.loop().unwatch(STDIN_FILENO, *x_watch);
    }
}

bool Terminal::is_there() {
    const char* const kind = std::getenv("TERM");
    return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1 && kind != nullptr &&
           std::string_view(kind) != "dumb";
}

std::optional<char> Terminal::next_byte() {
    while (!is_input_readable()) {
        x_readable = false;
        x_runner.run_until([this] { return x_readable; });
    }
    char byte = 0;
    const ssize_t count =
        runtime::retry_interrupted([&byte] { return ::read(STDIN_FILENO, &byte, 1); });
    return count == 1 ? std::optional(byte) : std::nullopt;
}

std::optional<std::string> Terminal::read_line(LineEditor editor) {
    LineEditor::State state = LineEditor::State::typing;
    {
        const SingleKeys keys;
        while (state == LineEditor::State::typing) {
            print_flushed("{}", editor.take_output(columns()));
            const std::optional<char> byte = next_byte();
            state = byte ? editor.take(*byte) : LineEditor::State::ended;
        }
        print_flushed("\r\n");
    }
    if (state == LineEditor::State::interrupted) {
        ::raise(SIGINT);
    }
    return state == LineEditor::State::done ? std::optional(editor.line()) : std::nullopt;
}

}  // namespace millrace::cli
