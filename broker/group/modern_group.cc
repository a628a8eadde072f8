#include "broker/group/modern_group.h"

#include "lib/kafka/hashing.h"

namespace millrace::broker::group {

std::uint64_t topic_hash(std::string_view name, const TopicFacts& topic) {
    const auto high = static_cast<std::uint32_t>(kafka::murmur2(topic.id.bytes));
    const auto low = static_cast<std::uint32_t>(kafka::murmur2(as_bytes(name)));
    // The factor is odd, so every count of partitions gives another product.
    return (std::uint64_t{high} << 32 | low | 1) * static_cast<std::uint64_t>(topic.partitions);
}

}  // namespace millrace::broker::group
