// The next cut while it is being made: which leader's position counts for each partition, which
// uploads are still to be ordered, and what is missed. A pure core of the controller.
#pragma once

#include <deque>

#include "broker/backup/format/image_rules.h"
#include "broker/backup/format/tiered_part.h"

namespace millrace::broker::archive {

// A topic as the controller knows it just after the hold.
struct KnownTopic {
    kafka::Uuid id;
    std::string name;
    std::int16_t replica_count = 1;
    std::size_t earlier_count = 0;  // of the partitions that it had before the hold
    std::vector<std::int32_t> leaders = {};
    std::vector<std::int32_t> leader_epochs = {};
    bool is_left_out = false;  // it is being restored
    // Below this leader epoch, the topic was a mirror with --keep-log-start.
    std::int32_t keeps_start_below = INT32_MIN;
    bool is_mirror = false;
};

// By broker: its positions if it has held throughout, or else why it has not.
using Reports = std::map<std::int32_t, Result<std::vector<Position>>>;

struct Misses {
    static constexpr std::size_t kKept = 10;
    std::size_t count = 0;
    std::vector<std::string> causes = {};
    void add(std::string cause);
};

// The state of a partition whose log has lacked records of the backup, or may have.
enum class Loss : std::uint8_t {
    possible,  // its log was shorter, or it may have been waiting under the former controller
    waiting,
    // A person has accepted the loss. A compacted log is uploaded again, because it may not show
    // where it parts from the image.
    given_up,
    accepted
};
using Losses = std::map<PartitionId, Loss>;
// For each log that a link was ordered to truncate, the last batch of its image that the order keeps.
using KeptBatches = std::map<PartitionId, BatchEnd>;

// Whether an image stays as it is until a log proves to have its last record.
inline bool needs_proof(Loss loss) {
    return loss == Loss::possible || loss == Loss::waiting;
}

struct ShrunkLog {
    PartitionId id;
    std::int64_t start_offset = 0;  // retention explains what it lacks below this
    std::int64_t common_end = 0;    // the log has nothing of the image above this
    bool is_compacted = false;

    bool has_common_records() const { return common_end > start_offset; }
};

class CutDraft {
 public:
    // An image stays as it is when its log lacks records of it, unless that loss is accepted, or the
    // log proves to have its kept batch.
    CutDraft(Cut before, const std::vector<KnownTopic>& known, const Reports& reports,
             const Losses& losses = {}, const KeptBatches& kept = {});

    // The brokers that have orders to get.
    std::vector<std::int32_t> busy_brokers() const;
    // The orders stay until take has their results. Those of a topic follow each other.
    std::vector<UploadOrder> orders_for(std::int32_t broker, std::size_t count_max) const;
    // The results are those of the first orders.
    void take(std::int32_t broker, std::span<const UploadResult> results);
    // Gives up all orders of a broker.
    void drop(std::int32_t broker, const std::string& cause);

    // Once the uploads have ended, this makes orders of the rewrites that are due.
    void plan_rewrites(const RewriteClock& clock);

    // These are for the time before the uploads.
    const std::map<kafka::Uuid, Shared<Topic>>& topics() const { return x_cut.topics; }
    kafka::CutHeader& header() { return x_cut.header; }
    void set_settings(const kafka::Uuid& topic_id, std::vector<kafka::CutSetting> settings);
    // The topics that the cut before did not have.
    const std::set<kafka::Uuid>& new_topics() const { return x_new_topics; }
    void leave_out(const kafka::Uuid& topic_id, const std::string& cause);

    // Brings the cut up to date. Topics and partitions that have not changed stay the same objects.
    const Cut& cut();
    const Misses& misses() const { return x_misses; }
    // The partitions that are missed because of the guard.
    const std::vector<ShrunkLog>& shrunk() const { return x_shrunk; }
    // The guarded partitions whose logs lack the start or the end of their images, compared or not.
    const std::vector<ShrunkLog>& shorter() const { return x_shorter; }
    // The losses that this draft has settled: by a proof, by an order, or because no records are kept.
    const std::vector<PartitionId>& released() const { return x_released; }

 private:
    struct Led {
        std::int32_t broker = -1;
        Position position;
        std::optional<Image> image = std::nullopt;  // while it may differ from that in the cut
        bool is_guarded = false;       // the image has records, and no loss of them is accepted
        std::int64_t guarded_end = 0;  // a new upload replaces the image when it has reached this
        bool needs_proof = false;
        bool is_mirror = false;
        bool lacks_head = false;  // it may have been copied again, from a later start
        std::optional<BatchEnd> kept = std::nullopt;  // the batch to prove, if not the last one
    };
    using Claims = std::map<kafka::Uuid, std::map<std::int32_t, Led>>;

    static Claims highest_claims(const Reports& reports, const KeptBatches& kept);
    void add_topic(const KnownTopic& known, std::map<std::int32_t, Led> claims,
                   const Reports& reports, const Losses& losses);
    void add_led(Led led, const Image& image, const KnownTopic& known, const Losses& losses);
    void queue_uploads();
    const Image& stored(const Led& led) const;
    Image& edit(Led& led);
    void miss(const Led& led, const std::string& cause);
    bool take_proof(Led& led, const UploadResult& result);
    void keep_stored(Led& led, std::int64_t common_end);

    Cut x_cut;
    std::vector<ShrunkLog> x_shrunk;
    std::vector<ShrunkLog> x_shorter;
    std::vector<PartitionId> x_released;
    std::vector<Led> x_led;  // in the order of topics and partitions
    std::map<std::int32_t, std::deque<std::size_t>> x_queues;  // places in x_led, by broker
    std::set<kafka::Uuid> x_new_topics;
    Misses x_misses;
    bool x_rewrites = false;
};

// Whether a later cut has records, topics or settings that an earlier one lacks. The records of the
// ignored topics do not count.
bool has_news(const Cut& earlier, const Cut& later, const std::set<kafka::Uuid>& ignored);

// Notes in a named cut if no whole one shows the time since the cut before it.
void note_gap(const Cut& before, Cut& cut);

// Drops what lies in lost objects from all partitions but the missed ones, whose logs may be gone.
void forget_objects(Cut& cut, const std::set<ObjectId>& lost);

}  // namespace millrace::broker::archive
