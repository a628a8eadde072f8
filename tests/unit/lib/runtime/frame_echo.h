// One end of a stream of frames. It keeps every frame, and may send it back.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "lib/runtime/epoll/input_buffer.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

inline std::string frame_length(std::size_t size) {
    return {static_cast<char>(size >> 24), static_cast<char>(size >> 16),
            static_cast<char>(size >> 8), static_cast<char>(size)};
}

inline std::string make_frame(std::size_t size, std::size_t seed) {
    std::string body = std::to_string(seed) + " frames";
    while (body.size() < size) {
        body += body + "-";
    }
    return frame_length(size) + body.substr(0, size);
}

// Sends runs of small and of large frames, and returns them.
inline std::vector<std::string> send_mixed_frames(Stream& stream) {
    Random random(3);
    std::vector<std::string> frames;
    bool is_large = false;
    for (std::size_t i = 0; i < 120; ++i) {
        is_large = is_large != random.chance(0.3);
        frames.push_back(
            make_frame(is_large ? 40'000 + random.below(300'000) : random.below(3000), i));
        stream.write(to_bytes(frames.back()));
    }
    return frames;
}

struct FrameEcho : StreamHandler {
    static constexpr std::size_t kFrameBytesMax = std::size_t{4} << 20;

    explicit FrameEcho(Loop& on) : loop(on) {}

    void take(std::unique_ptr<Stream> taken) {
        stream = std::move(taken);
        stream->set_limits({.input_bytes_max = 4 * kFrameBytesMax});
        stream->expect_frames(kFrameBytesMax);
        stream->set_handler(this);
    }
    std::size_t on_bytes(BytesView bytes) override {
        BytesView rest = bytes;
        for (std::size_t size = frame_size(rest); size > 0; size = frame_size(rest)) {
            if (size > kFrameBytesMax + kLengthBytes) {
                saw_overlong = true;
                return bytes.size();
            }
            if (size > rest.size() || pauses()) {
                break;
            }
            keep(rest.first(size));
            rest = rest.subspan(size);
        }
        return bytes.size() - rest.size();
    }
    void on_closed(const Status& /*why*/) override {}

    bool pauses() {
        if (!random.chance(pause_chance)) {
            return false;
        }
        stream->pause_reading();
        loop.post(life.guard([this] { stream->resume_reading(); }));
        return true;
    }
    void keep(BytesView frame) {
        const FrameOrigin origin = stream->origin_of(frame);
        frames.push_back(origin.buffer.keep(frame));
        copied_frames += frames.back().data() == frame.data() ? 0U : 1U;
        last_note = origin.note;
        if (echoes) {
            stream->write_shared(frames.back());
        }
    }
    bool holds(const std::vector<std::string>& expected) const {
        return std::ranges::equal(frames, expected, {},
                                  [](const SharedBytes& frame) { return as_text(frame.view()); });
    }

    Loop& loop;
    std::unique_ptr<Stream> stream;
    bool echoes = false;
    double pause_chance = 0;
    Random random{5};
    std::vector<SharedBytes> frames;
    std::size_t copied_frames = 0;
    std::shared_ptr<const FrameNote> last_note;
    bool saw_overlong = false;
    Life life;
};

}  // namespace millrace::runtime
