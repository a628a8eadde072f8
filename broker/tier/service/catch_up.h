// How a new leader compares its log with the bucket, and takes what it lacks.
#pragma once

#include "broker/tier/service/ledger.h"

namespace millrace::broker::tier {

// Lowers the offset up to which the leader epochs of the log and the lineage agree, if their records
// do not. Copies of a cluster give out the same epochs.
Job<std::int64_t> confirm_agreement(Catalog& catalog, const bucket::Lineage& lineage,
                                    std::int64_t agreed);

// Lets a log that is a beginning of the current lineage go on behind it. Returns whether it has.
Job<bool> continue_from_bucket(Catalog& catalog, Ledger& ledger, std::int64_t agreed);

// Only records of transactions that are over are uploaded. One that is open in this log, and has
// all its records below the uploaded end, has lost its marker, and no coordinator will send another.
Status abort_orphaned_transactions(Catalog& catalog, Ledger& ledger, std::int64_t uploaded_end);

}  // namespace millrace::broker::tier
