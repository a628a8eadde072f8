// ZooKeeper's four-letter words: sent as they are, answered with text until the server closes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/runtime/network.h"

namespace millrace::zk {

// One word on its way to a server. Destroying the query ends it.
class FourLetterQuery final : private runtime::StreamHandler {
 public:
    using Callback = std::move_only_function<void(Result<std::string>)>;

    // Calls back once, when the server has closed the connection. The callback must not destroy
    // the query. Errors: those of the connection, and too_large.
    FourLetterQuery(runtime::Network& network, const runtime::Endpoint& server,
                    std::string_view word, Callback then, std::size_t bytes_max = 64 << 10);
    FourLetterQuery(const FourLetterQuery&) = delete;
    FourLetterQuery& operator=(const FourLetterQuery&) = delete;

    bool was_connected() const { return x_stream != nullptr; }

 private:
    std::size_t on_bytes(BytesView bytes) override;
    void on_closed(const Status& why) override;
    void finish(Result<std::string> result);

    Callback x_then;
    std::size_t x_bytes_max;
    std::string x_answer;
    std::unique_ptr<runtime::Stream> x_stream;
    std::shared_ptr<int> x_alive = std::make_shared<int>(0);
};

}  // namespace millrace::zk
