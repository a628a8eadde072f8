// Recognizes the readers of one partition that go through it in order, and reads ahead of them.
#pragma once

#include <vector>

#include "broker/tier/service/catalog.h"

namespace millrace::broker::tier {

class ReadAhead {
 public:
    explicit ReadAhead(Catalog& catalog) : x_catalog(catalog) {}

    // A reader has been given the records from first_offset to end_offset.
    void note_read(const LogInBucket& log, std::int64_t first_offset, std::int64_t end_offset,
                   std::uint64_t bytes);

 private:
    struct Reader {
        std::uint64_t number = 0;
        std::int64_t first_offset = 0;  // of its last read
        std::int64_t end_offset = 0;
        std::uint64_t window_bytes = 0;
    };

    std::uint64_t share_of(const Reader& reader);
    void read_from(const LogInBucket& log, std::int64_t offset, std::uint64_t window_bytes);

    Catalog& x_catalog;
    std::vector<Reader> x_readers;  // the latest is last
};

}  // namespace millrace::broker::tier
