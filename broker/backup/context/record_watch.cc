#include "broker/backup/context/record_watch.h"

#include <algorithm>

#include "broker/metadata/zk_paths.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

// The znode is empty if it was created as the parent of the head.
Result<kafka::BackupRecord> decode_record(BytesView data) {
    auto record =
        data.empty() ? kafka::BackupRecord() : kafka::decode_versioned<kafka::BackupRecord>(data);
    if (record) {
        return record;
    }
    // In stored format 8 the record ends before was_ended.
    Bytes completed(data.begin(), data.end());
    completed.emplace_back();
    return kafka::decode_versioned<kafka::BackupRecord>(completed);
}

// An earlier release refuses version 1, and so never carries out a restore without its terms.
Result<Bytes> encode_record(const kafka::BackupRecord& record) {
    const bool has_terms = std::ranges::any_of(
        record.restores, [](const auto& order) { return order.terms != kafka::RestoreTerms(); });
    return kafka::encode_versioned(record, has_terms ? 1 : 0);
}

}  // namespace

bool is_running(const kafka::RestoreOrder& order) {
    return state_of(order) == RestoreState::checking || state_of(order) == RestoreState::copying ||
           state_of(order) == RestoreState::opening || state_of(order) == RestoreState::cancelling;
}

archive::CutName cut_of(const kafka::RestoreOrder& order) {
    return archive::CutName::parse(order.cut).value_or(archive::CutName());
}

archive::Pin pin_of(const kafka::RestoreOrder& order, const std::string& own_cluster_id,
                    bool is_for_tiered) {
    return {cut_of(order), is_for_tiered,
            bucket::cluster_directory(own_cluster_id) +
                (is_whole(order) ? "" : "." + order.new_topic_id.to_string())};
}

RecordWatch::RecordWatch(const Znodes& znodes, std::function<void()> on_change)
    : WatchedNode(znodes,
                  {std::string(controller::paths::kBackup), "backup", decode_record, encode_record},
                  std::move(on_change)) {}

const kafka::RestoreOrder* RecordWatch::find(std::int64_t id) const {
    return find_by(value().restores, id, &kafka::RestoreOrder::id);
}

const kafka::RestoreOrder* RecordWatch::last_whole() const {
    const auto found = std::find_if(value().restores.rbegin(), value().restores.rend(), is_whole);
    return found == value().restores.rend() ? nullptr : &*found;
}

Job<> RecordWatch::change_order(Znodes& znodes, std::int64_t id,
                                std::function<void(kafka::RestoreOrder&)> edit) {
    return change(znodes, [id, edit = std::move(edit)](kafka::BackupRecord& record) -> Status {
        const auto found = std::ranges::find(record.restores, id, &kafka::RestoreOrder::id);
        if (found == record.restores.end()) {
            return fail(Errc::not_found, "the restore is no longer in the coordinators");
        }
        edit(*found);
        return {};
    });
}

}  // namespace millrace::broker::backup
