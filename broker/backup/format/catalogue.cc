#include "broker/backup/format/catalogue.h"

#include <algorithm>
#include <ranges>

namespace millrace::broker::archive {
namespace {

// Whether a later cut, which has been read, descends from this one and knows all its topics.
bool is_remembered(const CutName& cut, const kafka::CutHeader& later, const Window& window) {
    return cut.number >= window.first && !is_void(cut, later);
}

}  // namespace

std::vector<kafka::CutDeparture> Catalogue::named(std::string_view topic) const {
    auto found = topics;
    std::erase_if(found, [&](const kafka::CutDeparture& known) {
        return known.name != topic && known.topic_id.to_string() != topic;
    });
    return found;
}

Job<Catalogue> read_catalogue(Backup backup, std::vector<CutName> cuts) {
    const Window window = CO_TRY(co_await backup.window());
    Catalogue catalogue;
    std::optional<kafka::CutHeader> later;
    std::vector<kafka::CutDeparture> seen;
    for (const CutName& name : cuts | std::views::reverse) {
        if (later && is_remembered(name, *later, window) && !is_contested(cuts, name.number)) {
            continue;
        }
        const auto cut = co_await backup.load(name, no_topic);
        if (!cut && (!is_damage(cut.error()) || catalogue.damage.size() > kChainLengthMax)) {
            co_return fail(cut.error());
        }
        if (!cut) {
            catalogue.damage.push_back(cut.error().message);
            continue;
        }
        catalogue.newest = later ? catalogue.newest : name;
        later = cut->header;
        for (const auto& [id, topic] : cut->topics) {
            seen.push_back({id, topic->name, name.number, name.time_ms});
        }
        seen.insert(seen.end(), cut->departures.begin(), cut->departures.end());
    }
    std::ranges::sort(seen, std::greater(), &kafka::CutDeparture::last_number);
    for (std::set<kafka::Uuid> ids; kafka::CutDeparture & topic : seen) {
        if (ids.insert(topic.topic_id).second) {
            catalogue.topics.push_back(std::move(topic));
        }
    }
    co_return catalogue;
}

}  // namespace millrace::broker::archive
