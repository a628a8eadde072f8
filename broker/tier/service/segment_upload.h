// Uploads one closed segment as one object.
#pragma once

#include "broker/tier/service/catalog.h"
#include "broker/tier/service/segment_export.h"

namespace millrace::broker::tier {

struct Uploaded {
    bucket::RemoteSegment segment;
    bool has_upload_mark = false;  // an object of the kind `upload`, which is no longer needed
};

// The store has verified the checksum of each part, and shows an object of the right size. After
// an error, objects with the stamp may exist.
Job<Uploaded> upload_segment(Catalog& catalog, SegmentExport::Source source, bucket::Stamp stamp);

}  // namespace millrace::broker::tier
