#include "broker/backup/restore/intact_reader.h"

#include <algorithm>

namespace millrace::broker::backup {
namespace {

archive::PartitionId place_of_range(const kafka::LostRange& range) {
    return {range.topic_id, range.index};
}

}  // namespace

LostRanges joined(LostRanges ranges) {
    std::erase_if(ranges, [](const auto& range) { return range.from >= range.to; });
    std::ranges::sort(
        ranges, {}, [](const auto& range) { return std::pair(place_of_range(range), range.from); });
    LostRanges out;
    for (const kafka::LostRange& range : ranges) {
        if (!out.empty() && place_of_range(out.back()) == place_of_range(range) &&
            range.from <= out.back().to) {
            out.back().to = std::max(out.back().to, range.to);
        } else {
            out.push_back(range);
        }
    }
    return out;
}

LostRanges lost_in(const LostRanges& ranges, const archive::PartitionId& id) {
    const auto found = std::ranges::equal_range(ranges, id, {}, place_of_range);
    return {found.begin(), found.end()};
}

jobs::Job<SharedBytes> IntactReader::next() {
    for (;;) {
        if (!x_reader && x_lost.empty()) {
            x_reader.emplace(x_backup, x_id, x_image, x_offset, x_blocks);
        } else if (!x_reader) {
            const auto before = std::make_shared<archive::Image>(*x_image);
            before->end_offset = x_lost.front().from;
            x_reader.emplace(x_backup, x_id, before, x_offset, x_blocks);
        }
        SharedBytes batches = CO_TRY(co_await x_reader->next());
        if (!batches.empty() || x_lost.empty()) {
            co_return batches;
        }
        x_offset = std::max(x_offset, x_lost.front().to);
        x_lost.erase(x_lost.begin());
        x_reader.reset();
    }
}

jobs::Job<> IntactReader::replay(std::function<Status(BytesView)> take) {
    for (;;) {
        const SharedBytes batches = CO_TRY(co_await next());
        if (batches.empty()) {
            co_return {};
        }
        auto taken =
            x_backup.store().compute<void>([take, batches] { return take(batches.view()); });
        CO_TRY(co_await taken);
    }
}

}  // namespace millrace::broker::backup
