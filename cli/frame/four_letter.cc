#include "cli/frame/four_letter.h"

#include "lib/zk/four_letter_query.h"

namespace millrace::cli {
namespace {

constexpr Duration kTime = 5s;

}  // namespace

Result<std::string> ask_four_letters(EventRunner& runner, const runtime::Endpoint& server,
                                     std::string_view word, runtime::Network* network) {
    std::optional<Result<std::string>> answer;
    const zk::FourLetterQuery query(
        network == nullptr ? runner.network() : *network, server, word,
        [&answer](Result<std::string> got) { answer = std::move(got); });
    if (!runner.run_until([&answer] { return answer.has_value(); }, 2 * kTime)) {
        return fail(Errc::timed_out, "no answer from " + server.to_string());
    }
    return std::move(*answer);
}

}  // namespace millrace::cli
