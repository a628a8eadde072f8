// Compares the objects of a partition with the records on this disk. It reads the store itself,
// because the cache would hide a loss.
#pragma once

#include "broker/tier/service/catalog.h"

namespace millrace::broker::tier {

enum class Likeness : std::uint8_t {
    same,
    unknown,    // the object is intact, and the disk has no intact batch to compare
    different,  // the object is intact, and has other records
    lost,       // the object is missing or altered
};

// How much of an object is read besides its index. Two logs that have parted differ from there on,
// so the last shared block tells whether they have.
enum class Depth : std::uint8_t { last_block, all_if_small, all };

// Offsets that both the lineage and the disk have.
struct CheckedRange {
    std::int64_t first = 0;
    std::int64_t end = 0;
    Depth depth = Depth::all;
};

Job<Likeness> compare_object(Catalog& catalog, bucket::RemoteSegment segment, CheckedRange range);

struct SecuredRange {
    std::int64_t end = 0;                // the bucket has the records of the range below it
    Likeness obstacle = Likeness::same;  // what the object at that offset is
    Status problem = {};                 // the same in words, or an error of the store
    std::int64_t obstacle_end = 0;       // of an object that is lost or different
};
// Compares the objects in order, and uploads a lost one again if the disk has all of its records.
Job<SecuredRange> secure_objects(Catalog& catalog, const bucket::Lineage& lineage,
                                 CheckedRange range);

}  // namespace millrace::broker::tier
