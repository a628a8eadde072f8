#include "broker/tier/service/survey.h"

#include <map>

namespace millrace::broker::tier {
namespace {

struct Needed {
    std::uint64_t bytes = 0;  // of a segment of the current lineage; 0 for all else
    std::int64_t end_offset = 0;
    bool is_found = false;
};
using NeededObjects = std::map<bucket::ObjectName, Needed>;

Job<> add_needed(Catalog& catalog, const bucket::Lineage& lineage, bool is_current,
                 NeededObjects& needed) {
    const auto add = [&](bucket::SegmentSpan segments) {
        for (const bucket::RemoteSegment& segment : segments) {
            const bool is_own = bucket::origin_of(catalog.origins(), segment.stamp) == nullptr;
            needed.try_emplace(segment.name(), is_current && is_own ? segment.object_bytes() : 0,
                               segment.end_offset);
        }
    };
    for (const bucket::PageEntry& page : lineage.pages) {
        needed.try_emplace(page.name());
        const SegmentRun run = CO_TRY(co_await catalog.segments_of(&page));
        add(run.segments);
    }
    add(lineage.recent);
    co_return {};
}

void note_unneeded(Survey& survey, const bucket::ObjectName& name, const bucket::Stamp& committed) {
    if (name.stamp > committed) {
        survey.uncommitted = std::min(name.stamp, survey.uncommitted.value_or(name.stamp));
    } else if (survey.unneeded.size() < Survey::kUnneededMax) {
        survey.unneeded.push_back(name);
    } else {
        survey.has_more_unneeded = true;
    }
}

// Calls visit with the name and the size of each of our objects below a prefix.
template <class Visit>
Job<> visit_objects(Catalog& catalog, std::string prefix, Visit visit) {
    return catalog.context().store.visit(
        std::move(prefix), [&catalog, visit](const object_store::Object& object) {
            if (const auto name = bucket::parse_key(catalog.prefix(), object.key)) {
                visit(*name, object.size);
            }
        });
}

// The lineage of one segment, as the end of its object has it.
Job<bucket::Lineage> read_label(Catalog& catalog, bucket::ObjectName name, std::uint64_t size) {
    constexpr std::uint64_t kTailBytesUsual = 4096;
    const std::string key = bucket::key_of(catalog.prefix(), name);
    for (std::uint64_t wanted = std::min(kTailBytesUsual, size); wanted > 0;) {
        const SharedBytes tail =
            CO_TRY(co_await catalog.context().store.get_range(key, {size - wanted, wanted}));
        const std::uint64_t needed = bucket::label_bytes_of(tail.view());
        if (needed <= wanted) {
            co_return bucket::decode_label(tail.view().last(needed), name, size);
        }
        wanted = needed <= std::min(size, bucket::kManifestBytesMax) ? needed : 0;
    }
    co_return fail(Errc::malformed, key + " has no label");
}

using SegmentSizes =
    std::map<std::pair<std::int64_t, bucket::Stamp>, std::uint64_t, std::greater<>>;

// The first offset between two others at which a later object that fits the log begins, or `end`.
// The earlier object was cut there, and its epochs do not always show that.
Job<std::int64_t> find_cut(Catalog& catalog, const SegmentSizes& sizes, bucket::Stamp earlier,
                           std::int64_t first, std::int64_t end) {
    for (auto at = sizes.lower_bound({end, {}}); at != sizes.end() && at->first.first > first;
         ++at) {
        const auto [base_offset, stamp] = at->first;
        if (stamp < earlier) {
            continue;
        }
        const auto one = co_await read_label(
            catalog, {bucket::ObjectKind::segment, stamp, base_offset}, at->second);
        const log::PartitionLog& log = *CO_TRY(catalog.log());
        if (!is_lost(one) &&
            bucket::agreed_end(CO_TRY(one), log.epochs(), log.log_end_offset()) > base_offset) {
            end = base_offset;
        }
    }
    co_return end;
}

}  // namespace

// Of the objects that begin at an offset, the latest one that fits the log counts. The others are
// left over from failed uploads or unclean elections.
Job<std::optional<bucket::Lineage>> rebuild_lineage(Catalog& catalog, std::int64_t start) {
    SegmentSizes sizes;
    const auto visit = [&](const bucket::ObjectName& name, std::uint64_t size) {
        sizes[{name.base_offset, name.stamp}] = size;
    };
    CO_TRY(co_await visit_objects(
        catalog, bucket::kind_prefix(catalog.prefix(), bucket::ObjectKind::segment), visit));
    if (sizes.empty()) {
        co_return std::nullopt;
    }
    constexpr bucket::Stamp kLastStamp{INT32_MAX};
    bucket::Lineage lineage{.start = start};
    for (auto at = sizes.lower_bound({start, kLastStamp});
         at != sizes.end() && (lineage.empty() || at->first.first == lineage.end());) {
        const auto [base_offset, stamp] = at->first;
        auto one = co_await read_label(catalog, {bucket::ObjectKind::segment, stamp, base_offset},
                                       at->second);
        if (!one && one.error().code != Errc::malformed) {
            co_return fail(one.error());
        }
        const log::PartitionLog& log = *CO_TRY(catalog.log());
        std::int64_t agreed =
            one ? bucket::agreed_end(*one, log.epochs(), log.log_end_offset()) : 0;
        // A log that is only behind is about to take the rest from the bucket.
        if (one && std::max(agreed, lineage.end()) >= log.log_end_offset() &&
            one->epochs.epoch_at(base_offset) >= lineage.epochs.latest()) {
            agreed = one->end();
        }
        if (agreed <= lineage.end()) {
            ++at;
            continue;
        }
        agreed = CO_TRY(co_await find_cut(catalog, sizes, stamp, lineage.end(), agreed));
        bucket::cut_back(*one, agreed, {});
        bucket::append_segment(lineage, one->recent.front(), one->epochs);
        at = sizes.lower_bound({lineage.end(), kLastStamp});
    }
    bucket::trim_front(lineage, start, {});
    co_return lineage;
}

Job<Survey> survey_objects(Catalog& catalog, Shared<bucket::Manifest> manifest,
                           bucket::Stamp committed) {
    NeededObjects needed;
    CO_TRY(co_await add_needed(catalog, manifest->current, true, needed));
    for (const bucket::Lineage& lineage : manifest->set_aside) {
        CO_TRY(co_await add_needed(catalog, lineage, false, needed));
    }
    const bucket::ObjectName own{bucket::ObjectKind::manifest, manifest->stamp};
    needed.try_emplace(own);
    Survey survey;
    const auto visit = [&](const bucket::ObjectName& name, std::uint64_t size) {
        if (const auto found = needed.find(name); found != needed.end()) {
            found->second.is_found = found->second.bytes == 0 || found->second.bytes == size;
        } else {
            note_unneeded(survey, name, committed);
        }
    };
    CO_TRY(co_await visit_objects(catalog, catalog.prefix(), visit));
    survey.lacks_manifest = manifest->stamp != bucket::Stamp() && !needed[own].is_found;
    for (const auto& [name, object] : needed) {
        if (object.bytes == 0 || object.is_found) {
            continue;
        }
        if (survey.lost_count++ == 0 || name.base_offset < survey.lost_start) {
            survey.first_lost = name;
            survey.lost_start = name.base_offset;
        }
        survey.lost_end = std::max(survey.lost_end, object.end_offset);
    }
    co_return survey;
}

Job<> check_pages(Catalog& catalog, const bucket::Lineage& lineage) {
    for (const bucket::PageEntry& page : lineage.pages) {
        const std::string key = bucket::key_of(catalog.prefix_of(page.stamp), page.name());
        const SharedBytes bytes =
            CO_TRY(co_await catalog.context().store.get(key, bucket::kManifestBytesMax));
        CO_TRY(with_context(key, bucket::decode_page(bytes.view(), page.stamp)));
    }
    co_return {};
}

Job<std::optional<bucket::Stamp>> find_latest_manifest(Catalog& catalog) {
    std::optional<bucket::Stamp> latest;
    const auto visit = [&](const bucket::ObjectName& name, std::uint64_t /*size*/) {
        latest = std::max(name.stamp, latest.value_or(name.stamp));
    };
    CO_TRY(co_await visit_objects(
        catalog, bucket::kind_prefix(catalog.prefix(), bucket::ObjectKind::manifest), visit));
    co_return latest;
}

}  // namespace millrace::broker::tier
