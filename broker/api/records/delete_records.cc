// DeleteRecords (KIP-107). The leader moves its log start offset at once and answers when every
// live replica has done the same, so that no later leader serves the deleted records again.
#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/events/event.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::DeleteRecordsRequest;

constexpr events::Kind kRecordsDeleted{"records_deleted", "log", LogLevel::info,
                                       events::Weight::audit};

// The replicas are polled, because the wait also ends on events that no partition reports, such
// as the death of a broker that was not in the ISR.
constexpr Duration kPollInterval = 25ms;

// The smallest log start offset of the leader and the followers on live brokers.
std::int64_t low_watermark(const Services& services, const replica::Partition& partition) {
    std::int64_t low = partition.log().log_start_offset();
    for (const std::int32_t id : partition.leadership().replicas) {
        if (partition.is_follower(id) && services.metadata.is_alive(id)) {
            low = std::min(low, partition.follower_log_start(id));
        }
    }
    return low;
}

// One request. It is kept alive by its timer while it waits.
class DeleteRecords : public std::enable_shared_from_this<DeleteRecords> {
 public:
    DeleteRecords(Services& services, Call<DeleteRecordsRequest> call, Duration timeout)
        : x_services(services),
          x_call(std::move(call)),
          x_deadline(services.loop.now() + timeout) {}

    void start(const DeleteRecordsRequest& request) {
        const Access access(x_services, x_call);
        for (const auto& topic : request.topics) {
            const bool is_allowed = access.may_on_topic(AclOperation::remove, topic.name);
            auto& answers = x_response.topics.emplace_back();
            answers.name = topic.name;
            for (const auto& asked : topic.partitions) {
                Waiting waiting{x_response.topics.size() - 1, answers.partitions.size(),
                                asked.offset};
                auto& answer = answers.partitions.emplace_back();
                answer.partition_index = asked.partition_index;
                answer.low_watermark = -1;
                answer.error_code = wire_code(
                    is_allowed ? delete_on_leader(topic.name, asked.partition_index, waiting.offset)
                               : ErrorCode::topic_authorization_failed);
                if (answer.error_code == 0) {
                    x_waiting.push_back(waiting);
                }
            }
        }
        x_call.when_gone([weak = weak_from_this()] {
            if (const auto self = weak.lock()) {
                self->x_services.loop.cancel(self->x_timer);
            }
        });
        poll();
    }

 private:
    struct Waiting {
        std::size_t topic = 0;      // index in the response
        std::size_t partition = 0;  // index in the topic of the response
        std::int64_t offset = 0;    // the low watermark that ends the wait
    };

    // An offset of -1 stands for the high watermark and is replaced by it.
    ErrorCode delete_on_leader(const std::string& topic, std::int32_t index, std::int64_t& offset) {
        if (kafka::is_internal_topic(topic)) {
            return ErrorCode::invalid_topic_exception;
        }
        const ServedPartition led = find_led(x_services, topic, index, -1);
        if (led.partition == nullptr) {
            return led.error;
        }
        if (const log::LogConfig& config = led.partition->log().config();
            !config.cleanup_delete || config.mirror != log::MirrorRole::none) {
            return ErrorCode::policy_violation;
        }
        if (offset == -1) {
            offset = led.partition->high_watermark();
        }
        const std::int64_t start = led.partition->log().log_start_offset();
        if (offset < 0 || !led.partition->delete_records_before(offset)) {
            return ErrorCode::offset_out_of_range;
        }
        if (offset > start) {
            x_services.events.emit({kRecordsDeleted, events::of_partition(led.partition->id()),
                                    "records are deleted",
                                    fmt::format("offsets {} to {}", start, offset - 1),
                                    "a client has sent DeleteRecords", x_call.asker()});
        }
        return ErrorCode::none;
    }

    // Writes the present state of a partition into the response. Returns true if that is final.
    bool update_answer(const Waiting& waiting) {
        auto& topic = x_response.topics[waiting.topic];
        auto& answer = topic.partitions[waiting.partition];
        const ServedPartition led = find_led(x_services, topic.name, answer.partition_index, -1);
        if (led.partition == nullptr) {
            answer.error_code = wire_code(led.error);
            answer.low_watermark = -1;
            return true;
        }
        answer.low_watermark = low_watermark(x_services, *led.partition);
        const bool is_reached = answer.low_watermark >= waiting.offset;
        answer.error_code = wire_code(is_reached ? ErrorCode::none : ErrorCode::request_timed_out);
        return is_reached;
    }

    void poll() {
        std::erase_if(x_waiting, [this](const Waiting& waiting) { return update_answer(waiting); });
        const Instant now = x_services.loop.now();
        if (x_waiting.empty() || now >= x_deadline) {
            x_call.respond(x_response);
            return;
        }
        x_timer = x_services.loop.run_at(std::min(now + kPollInterval, x_deadline),
                                         [self = shared_from_this()] {
                                             self->x_timer = runtime::TimerId::none;
                                             self->poll();
                                         });
    }

    Services& x_services;
    Call<DeleteRecordsRequest> x_call;
    Instant x_deadline;
    kafka::DeleteRecordsResponse x_response;
    std::vector<Waiting> x_waiting;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace

void handle_delete_records(Services& services, DeleteRecordsRequest request,
                           Call<DeleteRecordsRequest> call) {
    // A backup has read the starts already. Its cut could lack this deletion, and have what follows it.
    if (replica::Hold& hold = services.replicas.hold(); hold.is_on()) {
        call.hold_requests(true);
        hold.defer([&services, request = std::move(request), call] {
            handle_delete_records(services, request, call);
            call.hold_requests(false);
        });
        return;
    }
    const std::chrono::milliseconds timeout(std::max(request.timeout_ms, 0));
    std::make_shared<DeleteRecords>(services, std::move(call), timeout)->start(request);
}

}  // namespace millrace::broker::api
