#include "broker/backup/context/record_watch.h"

#include <algorithm>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/log.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

using controller::paths::kBackup;

// A damaged record counts as empty. Its topics stay closed by their own setting.
kafka::BackupRecord record_in(BytesView data) {
    const auto record =
        data.empty() ? kafka::BackupRecord() : kafka::decode_versioned<kafka::BackupRecord>(data);
    if (!record) {
        log_error("backup", "the znode {} cannot be read, and the restores in it are forgotten: {}",
                  kBackup, record.error().message);
    }
    return record.value_or(kafka::BackupRecord());
}

}  // namespace

bool is_running(const kafka::RestoreOrder& order) {
    using namespace kafka::restore_state;
    return order.state == kChecking || order.state == kCopying || order.state == kOpening;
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

void RecordWatch::attach(server::CoordinatorReads& reads) {
    x_reads = &reads;
    watch();
}

// Only `exists` watches a znode that is not there.
void RecordWatch::watch() {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->exists(std::string(kBackup), x_life.guard([this] { watch(); }), [](const auto&) {});
    x_reads->get_data(
        std::string(kBackup), {},
        x_life.guard([this](const zk::Answer<zk::NodeData>& answer) { take(answer.value.data); }));
}

void RecordWatch::take(BytesView data) {
    x_record = record_in(data);
    x_is_known = true;
    x_on_change();
}

const kafka::RestoreOrder* RecordWatch::find(std::int64_t id) const {
    const auto found = std::ranges::find(x_record.restores, id, &kafka::RestoreOrder::id);
    return found == x_record.restores.end() ? nullptr : &*found;
}

const kafka::RestoreOrder* RecordWatch::last_whole() const {
    const auto found = std::find_if(x_record.restores.rbegin(), x_record.restores.rend(), is_whole);
    return found == x_record.restores.rend() ? nullptr : &*found;
}

Job<> RecordWatch::change(Znodes& znodes, Edit edit) {
    const std::string path(kBackup);
    Status refusal;
    CO_TRY(co_await znodes.change(path, [&](const Znodes::Node& node) {
        kafka::BackupRecord record = record_in(data_of(node));
        refusal = edit(record);
        return !refusal ? std::vector<zk::MultiOp>()
                        : std::vector{controller::put_op(path, kafka::encode_versioned(record, 0),
                                                         version_of(node))};
    }));
    const Znodes::Node written = CO_TRY(co_await znodes.get(path));
    take(data_of(written));
    co_return refusal;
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
