// Transaction ids: the epoch of the leader in the upper 32 bits, a counter that starts anew with each epoch in the lower ones.
#pragma once

#include <cstdint>

namespace millrace::coordinator::zab {

// The last zxid that a server reports if it has no database, and therefore does not vote.
constexpr std::int64_t kNoDatabase = -1;
// An ACKEPOCH with this epoch is no vote: the learner has accepted the epoch before, perhaps from
// another leader.
constexpr std::int32_t kAcceptedBefore = -1;

constexpr std::int64_t epoch_of(std::int64_t zxid) {
    return zxid >> 32;
}
constexpr std::int64_t counter_of(std::int64_t zxid) {
    return zxid & 0xffffffff;
}
// The zxid of the NEWLEADER packet of an epoch; the first transaction follows it.
constexpr std::int64_t first_of(std::int64_t epoch) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(epoch) << 32);
}
// The highest zxid of an epoch.
constexpr std::int64_t last_of(std::int64_t epoch) {
    return first_of(epoch) | 0xffffffff;
}

// What a server has promised, kept in two files so that it holds after a crash.
struct Epochs {
    std::int64_t accepted = 0;  // acceptedEpoch: it follows no leader of an earlier epoch any more
    std::int64_t current = 0;   // currentEpoch: the last one whose leader's history it has, durable

    bool operator==(const Epochs&) const = default;
};

// Of a backup or a configuration. Epochs are numbers of 31 bits, and enough have to be left.
constexpr std::int64_t kForeignEpochMax = 0x7000'0000;

}  // namespace millrace::coordinator::zab
