// A request to the broker's handlers whose answer a test looks at.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "broker/api/call/exchange.h"
#include "lib/base/check.h"

namespace millrace::broker::testing {

// Keeps the frame it is given, with the records that lie in files.
class KeptExchange final : public api::Exchange {
 public:
    void send(wire::Writer frame, std::vector<api::FilePiece> pieces) override {
        const std::vector<wire::Gap> gaps = frame.gaps();
        const Bytes bytes = frame.take();
        wire::Writer whole;
        std::size_t at = 0;
        for (const wire::Gap& gap : gaps) {
            whole.bytes(BytesView(bytes).subspan(at, gap.position - at));
            at = gap.position;
            const api::FilePiece& from = pieces.at(gap.id);
            Bytes piece(from.size);
            CHECK(from.size == 0 || *from.file->read_at(from.position, piece) == from.size);
            for (const SharedBytes& part : from.memory) {
                piece.insert(piece.end(), part.view().begin(), part.view().end());
            }
            CHECK(piece.size() == gap.size);
            whole.bytes(piece);
        }
        whole.bytes(BytesView(bytes).subspan(at));
        answer = whole.take();
    }
    void send_nothing() override {}
    void when_gone(std::function<void()> then) override { gone = std::move(then); }
    void hold_requests(bool) override {}
    void refuse(const Error& why) override { refusal = why; }

    std::function<void()> gone;
    std::optional<Bytes> answer;
    std::optional<Error> refusal;
};

}  // namespace millrace::broker::testing
