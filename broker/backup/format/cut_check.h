// Finds the objects of a cut that are missing, short or altered.
#pragma once

#include "broker/backup/format/keyring.h"
#include "broker/backup/format/tiered_part.h"

namespace millrace::broker::archive {

struct Progress {
    std::int64_t done_bytes = -1;
    std::int64_t total_bytes = -1;
    std::set<ObjectId> damaged = {};  // the backup of a running cluster uploads their records again
};

enum class Depth : std::uint8_t {
    sizes,
    pieces,  // reads all that a restore downloads
    everything,
};

struct Findings {
    static constexpr std::size_t kFaultsKept = 20;

    std::size_t count = 0;
    std::vector<std::string> faults = {};
    // No cut from this number on up to the one that was checked is whole.
    std::int64_t spoiled_from = INT64_MAX;
    bool has_wrong_key = false;
    std::set<PartitionId> damaged_tiers = {};
    std::set<std::string> damaged_keys = {};  // of objects with records
    std::vector<kafka::LostRange> lost = {};  // in no particular order
};

// It does not read again what an earlier check has found intact. Its errors are those of the store.
class CutCheck {
 public:
    // With a topic id, only that topic and the state of the transactions are loaded.
    CutCheck(Backup backup, Depth depth, const kafka::Uuid& topic_id,
             std::shared_ptr<Progress> progress)
        : x_backup(std::move(backup)),
          x_depth(depth),
          x_topic_id(topic_id),
          x_progress(std::move(progress)) {}

    // Tells the topics whose tiered segments a restore leaves where they are.
    void set_adoption(std::function<bool(const Topic&)> adopts) { x_adopts = std::move(adopts); }
    // With keys, which outlive the check, metadata that they cannot decrypt is a fault.
    void set_keyring(Keyring* keys) { x_keyring = keys; }
    // Tells the objects with records that need not be read, given the size that they must have.
    using Trust = std::function<bool(const std::string& key, std::uint64_t size)>;
    void set_trust(Trust trusts) { x_trusts = std::move(trusts); }
    Job<Findings> check(CutName name);
    // Checks the records of all topics that this cut has, and no metadata.
    Job<Findings> check_records(const Cut& cut);
    Job<Findings> check(const Cut& cut);
    // A sentence that names the newest cut that passes the check.
    Job<std::string> advice();

 private:
    struct WantedObject {
        std::string key;
        std::vector<Piece> pieces = {};
        std::uint64_t bytes = 0;
    };
    struct WantedTier {
        PartitionId id;
        Shared<Image> image;
        bool is_adopted = false;
    };

    void collect(const Cut& cut, std::vector<WantedObject>& objects,
                 std::vector<WantedTier>& tiered) const;
    Status note(const Status& status, std::int64_t spoiled_from);
    Status note_tiered(const Status& status, const WantedTier& wanted,
                       const bucket::RemoteSegment* segment, std::int64_t spoiled_from);
    Job<> check_metadata(ObjectId id);
    Job<Findings> check_topics(const Cut& cut);
    void note_lost_pieces(const PartitionId& id, const Image& image);
    Job<SharedBytes> read_from(const WantedObject& object, std::uint64_t& position);
    Job<> check_object(const WantedObject& object);
    Job<> read_object(const WantedObject& object);
    Job<> check_tiered(WantedTier wanted, std::int64_t spoiled_from);
    Job<> check_segment(const TieredPart& part, bucket::RemoteSegment segment);

    Backup x_backup;
    Depth x_depth;
    kafka::Uuid x_topic_id;
    std::shared_ptr<Progress> x_progress;
    std::function<bool(const Topic&)> x_adopts;
    Keyring* x_keyring = nullptr;
    Trust x_trusts;
    Findings x_findings;
    std::set<ObjectId> x_intact_metadata;
    std::set<std::pair<ObjectId, std::uint32_t>> x_intact_pieces;
    std::set<bucket::Stamp> x_intact_segments;
    bool x_lacks_topic = false;
};

}  // namespace millrace::broker::archive
