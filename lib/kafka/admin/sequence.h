// Calls that are sent one after the other until one fails, for callers that own no jobs.
#pragma once

#include <deque>
#include <memory>

#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

// The call that is under way keeps it alive.
class Sequence : public std::enable_shared_from_this<Sequence> {
 public:
    Sequence(ClusterClient& client, Call<>::Then then)
        : x_client(client), x_then(std::move(then)) {}

    // `take` turns a value or a refusal into a Status, and may add further calls. An error of the
    // client ends the sequence without it.
    template <class T, class Take>
    void add(Call<T> call, Take take) {
        x_waiting.emplace_back([this, call = std::move(call), take]() mutable {
            std::move(call).send(x_client, [self = shared_from_this(), take](const Result<T>& got) {
                const bool is_answer = got || refusal_of(got) != ErrorCode::none;
                self->next(is_answer ? take(got) : fail(got.error()));
            });
        });
    }

    void next(const Status& so_far = {}) {
        if (!so_far || x_waiting.empty()) {
            return x_then(so_far);
        }
        x_waiting.front()();
        x_waiting.pop_front();
    }

 private:
    ClusterClient& x_client;
    Call<>::Then x_then;
    std::deque<std::move_only_function<void()>> x_waiting;
};

}  // namespace millrace::kafka::admin
