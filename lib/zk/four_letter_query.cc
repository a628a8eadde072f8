#include "lib/zk/four_letter_query.h"

#include <utility>

namespace millrace::zk {

constexpr Duration kFourLetterConnectTime = 5s;

FourLetterQuery::FourLetterQuery(runtime::Network& network, const runtime::Endpoint& server,
                                 std::string_view word, Callback then, std::size_t bytes_max)
    : x_then(std::move(then)), x_bytes_max(bytes_max) {
    network.connect(server, kFourLetterConnectTime,
                    [this, alive = std::weak_ptr(x_alive),
                     word = std::string(word)](Result<std::unique_ptr<runtime::Stream>> stream) {
                        if (alive.expired()) {
                            return;
                        }
                        if (!stream) {
                            finish(fail(std::move(stream).error()));
                            return;
                        }
                        x_stream = std::move(*stream);
                        x_stream->set_handler(this);
                        x_stream->write(to_bytes(word));
                    });
}

std::size_t FourLetterQuery::on_bytes(BytesView bytes) {
    if (x_answer.size() + bytes.size() > x_bytes_max) {
        finish(fail(Errc::too_large, "the answer is longer than an answer can be"));
    } else {
        x_answer += as_text(bytes);
    }
    return bytes.size();
}

void FourLetterQuery::on_closed(const Status& why) {
    finish(why ? Result<std::string>(std::move(x_answer)) : fail(why.error()));
}

void FourLetterQuery::finish(Result<std::string> result) {
    if (x_then != nullptr) {
        std::exchange(x_then, nullptr)(std::move(result));
    }
}

}  // namespace millrace::zk
