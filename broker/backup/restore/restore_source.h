// Where a restore reads: the bucket, and the cut, which a broker loads once for all steps.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::backup {

// Whether millrace.restore.bucket.url names a bucket for the backups of other clusters.
bool has_source_bucket(const Config& config);
// Errors of these three: invalid_argument.
Status check_source_settings(const Config& config);
Result<archive::Backup> source_backup(BackupContext& context, const std::string& cluster_id);
// The bucket that has the backup which a command means.
Result<bucket::StoreAccess*> store_for(BackupContext& context, const archive::Command& command);

// The part of a cut that one restore reads.
struct CutPart {
    archive::CutName name;
    kafka::Uuid topic_id;  // zero for all topics
    bool has_offsets = false;

    std::string key() const;
};
// Returns the part that is in use on this broker, or else loads it.
Job<Shared<archive::Cut>> load_part(BackupContext& context, archive::Backup backup, CutPart part);
// Replaces the part that is in use. With null, it is loaded again.
void share_part(BackupContext& context, const CutPart& part, const Shared<archive::Cut>& cut);

}  // namespace millrace::broker::backup
