// Compares the objects of one partition with a manifest, by a listing.
#pragma once

#include <vector>

#include "broker/tier/service/catalog.h"

namespace millrace::broker::tier {

struct Survey {
    static constexpr std::size_t kUnneededMax = 10'000;

    // What the manifest does not need, up to the stamp of the last commit. No later manifest can
    // need it either, so anybody may remove it at any time.
    std::vector<bucket::ObjectName> unneeded = {};
    bool has_more_unneeded = false;
    // The lowest stamp above that commit among the objects that the manifest does not need.
    std::optional<bucket::Stamp> uncommitted = std::nullopt;
    bool lacks_manifest = false;
    // The segments of the current lineage that are missing or have another size.
    std::size_t lost_count = 0;
    bucket::ObjectName first_lost = {};
    std::int64_t lost_start = 0;
    std::int64_t lost_end = 0;
};

// Errors: also not_found and malformed, for a page. Nothing can be called unneeded then.
Job<Survey> survey_objects(Catalog& catalog, Shared<bucket::Manifest> manifest,
                           bucket::Stamp committed);
// Builds a lineage from the labels of the segments, for a partition whose manifest is lost. It
// begins with the segment that holds `start`, follows the epochs of the log, and ends at the first
// gap. Nothing if the bucket has no segment at all.
Job<std::optional<bucket::Lineage>> rebuild_lineage(Catalog& catalog, std::int64_t start);
// Reads the pages of a lineage from the store. Errors: also not_found and malformed.
Job<> check_pages(Catalog& catalog, const bucket::Lineage& lineage);
// The highest stamp among the manifests in the bucket.
Job<std::optional<bucket::Stamp>> find_latest_manifest(Catalog& catalog);

}  // namespace millrace::broker::tier
