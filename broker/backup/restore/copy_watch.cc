#include "broker/backup/restore/copy_watch.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kCopyPollMin = 50ms;
constexpr Duration kCopyPollMax = 1s;
constexpr Duration kCopyPollPerPartition = 50us;
// A replica pauses when its next append would not fit.
constexpr std::int64_t kCopyRoomMin = 2 << 20;

}  // namespace

std::string no_room_text(std::int32_t broker) {
    return fmt::format(
        "a disk of broker {} has reached its reserve. Free some space or enlarge the volume, or end "
        "the restore with millrace backup cancel",
        broker);
}

std::int64_t CopyWatch::Pending::bytes_left() const {
    const std::int64_t span = image->tier.end_offset - image->start_offset;
    const double share = span <= 0
                             ? 0
                             : std::clamp(static_cast<double>(image->tier.end_offset - end_offset) /
                                              static_cast<double>(span),
                                          0.0, 1.0);
    return static_cast<std::int64_t>(share * static_cast<double>(tiered_bytes)) +
           static_cast<std::int64_t>(archive::piece_bytes(*image, end_offset));
}

CopyWatch::CopyWatch(ControlContext& context, const RestoredTopics& topics,
                     const TieredBytes& tiered, kafka::CopyOrders orders,
                     archive::Progress& progress, std::string& problem)
    : x_context(context), x_orders(std::move(orders)), x_progress(progress), x_problem(problem) {
    x_progress = {0, 0};
    for (const auto& wanted : x_orders.restores.front().topics) {
        const archive::Topic& topic = *topics.at(wanted.source_topic_id);
        x_names[wanted.topic_id] = topic.name;
        for (std::int32_t index = 0; const Shared<archive::Image>& image : topic.partitions) {
            const auto bytes = tiered.find({wanted.source_topic_id, index});
            Pending& pending = x_pending[{wanted.topic_id, index}];
            pending.source = {wanted.source_topic_id, index++};
            pending.image =
                topic.name == kafka::kTransactionTopic ? std::make_shared<archive::Image>() : image;
            pending.tiered_bytes = bytes == tiered.end() ? 0 : bytes->second;
            x_progress.total_bytes += pending.bytes_left();
        }
    }
}

Job<> CopyWatch::ask(std::int32_t broker, const Bytes& body, std::string& problem) {
    const auto answer = co_await x_context.call(broker, Work::copy, body);
    const auto report = answer ? message_in<kafka::CopyReport>(*answer) : fail(answer.error());
    if (!report) {
        problem = fmt::format("broker {}: {}", broker, report.error().message);
        x_stall = x_stall.value_or(Stall());
        co_return {};
    }
    for (const kafka::CopyReport::Partition& partition : report->partitions) {
        const auto found = x_pending.find({partition.topic_id, partition.index});
        if (found == x_pending.end()) {
            continue;
        }
        found->second.end_offset = partition.end_offset;
        if (partition.is_done) {
            x_pending.erase(found);
        } else if (!partition.problem.empty()) {
            problem = fmt::format("{}-{}: {}", x_names.at(partition.topic_id), partition.index,
                                  partition.problem);
            x_stall = {found->second.source, partition.end_offset};
        }
        if (partition.end_offset < 0) {
            co_return fail(Errc::already_exists, "it has waited for room in vain: " + problem);
        }
    }
    co_return {};
}

std::string CopyWatch::why_waiting() const {
    const controller::MetadataCache& metadata = x_context.services.metadata;
    for (const auto& [id, pending] : x_pending) {
        const std::string* name = metadata.topic_name(id.topic_id);
        const auto* state = name == nullptr ? nullptr : metadata.partition(*name, id.index);
        if (state != nullptr && state->leader < 0 && state->leader_epoch > 0) {
            return fmt::format("{}-{} has no leader", *name, id.index);
        }
    }
    return "";
}

// A follower reports nothing, and its leader does not know why it lags.
Job<> CopyWatch::name_full_disks(std::string& problem) {
    for (const std::int32_t broker : x_context.live_brokers()) {
        const auto room = co_await x_context.room_of(broker);
        if (room && *room < kCopyRoomMin && !problem.contains(no_room_text(broker))) {
            problem += (problem.empty() ? "" : "; ") + no_room_text(broker);
        }
    }
    co_return {};
}

Job<> CopyWatch::run(std::function<Job<>()> check) {
    auto& topics = x_orders.restores.front().topics;
    for (Instant moved_at = x_context.broker.loop().now(); !x_pending.empty();) {
        wire::Writer out;
        x_orders.encode(out, 1);
        const Bytes body = out.take();
        const std::vector<std::int32_t> brokers = x_context.live_brokers();
        std::string problem;
        CO_TRY(co_await jobs::in_parallel(brokers.size(), brokers.size(), [&](std::size_t i) {
            return ask(brokers[i], body, problem);
        }));
        problem = problem.empty() ? why_waiting() : problem;
        const std::int64_t before = std::exchange(x_progress.done_bytes, x_progress.total_bytes);
        for (const auto& [id, pending] : x_pending) {
            x_progress.done_bytes -= pending.bytes_left();
        }
        if (const Instant now = x_context.broker.loop().now(); x_progress.done_bytes != before) {
            moved_at = now;
        } else if (now - moved_at > kCopyPollMax) {
            CO_TRY(co_await name_full_disks(problem));
        }
        x_problem = problem;
        std::erase_if(topics, [this](const auto& topic) {
            const auto next = x_pending.lower_bound({topic.topic_id, 0});
            return next == x_pending.end() || next->first.topic_id != topic.topic_id;
        });
        CO_TRY(co_await check());
        CO_TRY(co_await jobs::after(x_context.broker.loop(),
                                    std::clamp<Duration>(kCopyPollPerPartition * x_pending.size(),
                                                         kCopyPollMin, kCopyPollMax)));
    }
    co_return {};
}

}  // namespace millrace::broker::backup
