// Reads of a log that no fetch has used yet, and that the next one for the same offset may take.
#pragma once

#include <algorithm>
#include <memory>
#include <vector>

namespace millrace::broker::log {

class BackgroundRead;

class ParkedReads {
 public:
    static constexpr std::size_t kReadsMax = 8;

    void add(std::shared_ptr<BackgroundRead> read) {
        if (x_reads.size() >= kReadsMax) {
            x_reads.erase(x_reads.begin());
        }
        x_reads.push_back(std::move(read));
    }
    // Removes the first read that is wanted, and returns it. Returns null if there is none.
    template <class Wanted>
    std::shared_ptr<BackgroundRead> take(const Wanted& is_wanted) {
        const auto found =
            std::ranges::find_if(x_reads, [&](const auto& read) { return is_wanted(*read); });
        if (found == x_reads.end()) {
            return nullptr;
        }
        std::shared_ptr<BackgroundRead> read = std::move(*found);
        x_reads.erase(found);
        return read;
    }

 private:
    std::vector<std::shared_ptr<BackgroundRead>> x_reads;
};

}  // namespace millrace::broker::log
