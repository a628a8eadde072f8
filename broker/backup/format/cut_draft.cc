#include "broker/backup/format/cut_draft.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/choice.h"

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/kafka/cut_over_epochs.h"

namespace millrace::broker::archive {
namespace {

// A loss of tiered storage is reported as a divergence too, but without a common end.
bool has_other_records(const UploadResult& result) {
    return result.is_diverged && (!result.has_tier || result.common_epoch != 0);
}

std::string cause_without_claim(std::int32_t leader, const Reports& reports) {
    const auto report = reports.find(leader);
    if (report == reports.end()) {
        return "it has no leader";
    }
    return report->second ? fmt::format("broker {} does not lead it yet", leader)
                          : fmt::format("broker {}: {}", leader, report->second.error().message);
}

void mark_as_missed(Shared<Image>& image) {
    if (!image->is_missed) {
        Image missed = *image;
        missed.is_missed = true;
        image = std::make_shared<const Image>(std::move(missed));
    }
}

}  // namespace

void Misses::add(std::string cause) {
    if (count++ < kKept) {
        causes.push_back(std::move(cause));
    }
}

// A deposed leader may not know that yet, but its high watermark cannot pass that of its successor.
CutDraft::Claims CutDraft::highest_claims(const Reports& reports, const KeptBatches& kept) {
    Claims claims;
    for (const auto& [broker, report] : reports) {
        for (const Position& position : report ? std::span(*report) : std::span<const Position>()) {
            Led& led = claims[position.topic_id][position.index];
            if (led.broker < 0 || position.leader_epoch > led.position.leader_epoch) {
                led = {broker, position};
            }
            if (const BatchEnd* batch = find_value(kept, {position.topic_id, position.index})) {
                led.kept = *batch;
            }
        }
    }
    return claims;
}

CutDraft::CutDraft(Cut before, const std::vector<KnownTopic>& known, const Reports& reports,
                   const Losses& losses, const KeptBatches& kept)
    : x_cut(std::move(before)) {
    Claims claims = highest_claims(reports, kept);
    std::set<kafka::Uuid> present;
    for (const KnownTopic& topic : known) {
        auto own = claims.extract(topic.id);
        if (!topic.is_left_out) {
            present.insert(topic.id);
        }
        for (const std::int32_t epoch : topic.leader_epochs) {
            x_cut.header.highest_epoch = std::max(x_cut.header.highest_epoch, epoch);
        }
        if (!topic.is_left_out && (own || topic.earlier_count > 0)) {
            add_topic(topic, own ? std::move(own.mapped()) : std::map<std::int32_t, Led>(), reports,
                      losses);
        }
    }
    std::erase_if(x_cut.topics, [&](const auto& entry) {
        if (!present.contains(entry.first)) {
            x_cut.departures.push_back(
                {entry.first, entry.second->name, x_cut.name.number, x_cut.name.time_ms});
        }
        return !present.contains(entry.first);
    });
    for (const auto& [id, partitions] : claims) {
        if (std::ranges::count(x_cut.departures, id, &kafka::CutDeparture::topic_id) == 0) {
            x_misses.add(
                fmt::format("the controller does not know the topic {} yet", id.to_string()));
        }
    }
    queue_uploads();
}

void CutDraft::queue_uploads() {
    x_queues.clear();
    for (std::size_t place = 0; place < x_led.size(); ++place) {
        if (x_led[place].image) {
            x_queues[x_led[place].broker].push_back(place);
        }
    }
}

void CutDraft::add_topic(const KnownTopic& known, std::map<std::int32_t, Led> claims,
                         const Reports& reports, const Losses& losses) {
    Shared<Topic>& shared = x_cut.topics[known.id];
    if (shared == nullptr) {
        x_new_topics.insert(known.id);
    }
    Topic topic = shared == nullptr ? Topic{known.name} : *shared;
    topic.replica_count = known.replica_count;
    const auto claimed = static_cast<std::size_t>(claims.empty() ? 0 : claims.rbegin()->first + 1);
    topic.partitions.resize(std::max({topic.partitions.size(), known.earlier_count, claimed}),
                            std::make_shared<const Image>());
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
        const auto claim = claims.find(static_cast<std::int32_t>(i));
        const bool is_known = i < known.leaders.size();
        const bool has_claim =
            claim != claims.end() &&
            (!is_known || claim->second.position.leader_epoch >= known.leader_epochs[i]);
        const std::int32_t leader = is_known ? known.leaders[i] : -1;
        if (has_claim && claim->second.position.end_offset >= 0) {
            add_led(std::move(claim->second), *topic.partitions[i], known, losses);
            continue;
        }
        x_misses.add(fmt::format(
            "{}-{}: {}", known.name, i,
            has_claim ? "its new leader has not committed all records of the former one yet"
                      : cause_without_claim(leader, reports)));
        mark_as_missed(topic.partitions[i]);
    }
    if (shared == nullptr || *shared != topic) {
        shared = std::make_shared<const Topic>(std::move(topic));
    }
}

void CutDraft::add_led(Led led, const Image& image, const KnownTopic& known, const Losses& losses) {
    const PartitionId id{led.position.topic_id, led.position.index};
    const Loss* const loss = find_value(losses, id);
    const bool is_open = loss != nullptr && needs_proof(*loss);
    // The link may have been deleted since a cut-over, and then nothing says what it has kept.
    const std::int32_t epoch = led.position.leader_epoch;
    const bool keeps_start =
        image.leader_epoch < known.keeps_start_below ||
        (is_open && kafka::cut_over_of(epoch) > kafka::cut_over_of(image.leader_epoch));
    led.lacks_head = keeps_start && epoch != image.leader_epoch &&
                     led.position.start_offset > image.start_offset;
    led.is_mirror = known.is_mirror;
    // An upload that failed may have left the image without the records below its kept batch.
    led.is_guarded =
        (restored_end(image) > image.start_offset || led.kept) && (loss == nullptr || is_open);
    if (led.is_guarded) {
        led.guarded_end =
            std::min(restored_end(image), led.kept ? led.kept->end_offset : INT64_MAX);
    }
    led.needs_proof = led.is_guarded && (is_open || led.lacks_head || led.kept ||
                                         led.position.end_offset < restored_end(image));
    const bool begins_anew =
        loss != nullptr && *loss == Loss::given_up && led.position.is_compacted;
    if (!led.needs_proof && (is_open || begins_anew)) {
        x_released.push_back(id);
    }
    if (led.needs_proof) {
        led.image.emplace(image).is_missed = true;
        if (!is_open) {
            x_shorter.push_back({.id = id, .is_compacted = led.position.is_compacted});
        }
    } else if (begins_anew) {
        move_to(led.image.emplace(), led.position);
    } else if (!is_current(image, led.position)) {
        begin_upload(led.image.emplace(image), led.position);
    }
    x_led.push_back(std::move(led));
}

void CutDraft::keep_stored(Led& led, std::int64_t common_end) {
    x_shrunk.push_back({.id = {led.position.topic_id, led.position.index},
                        .start_offset = std::max(stored(led).start_offset,
                                                 led.lacks_head ? 0 : led.position.start_offset),
                        .common_end = common_end,
                        .is_compacted = led.position.is_compacted});
    miss(led, "its log lacks records that the backup has");
    led.image.emplace(stored(led)).is_missed = true;
}

const Image& CutDraft::stored(const Led& led) const {
    return *x_cut.topics.at(led.position.topic_id)
                ->partitions.at(static_cast<std::size_t>(led.position.index));
}

Image& CutDraft::edit(Led& led) {
    return led.image ? *led.image : led.image.emplace(stored(led));
}

void CutDraft::miss(const Led& led, const std::string& cause) {
    if (!x_rewrites) {
        x_misses.add(fmt::format("{}-{}: {}", x_cut.topics.at(led.position.topic_id)->name,
                                 led.position.index, cause));
    }
}

std::vector<std::int32_t> CutDraft::busy_brokers() const {
    std::vector<std::int32_t> brokers;
    for (const auto& [broker, queue] : x_queues) {
        if (!queue.empty()) {
            brokers.push_back(broker);
        }
    }
    return brokers;
}

std::vector<UploadOrder> CutDraft::orders_for(std::int32_t broker, std::size_t count_max) const {
    const std::deque<std::size_t>& queue = x_queues.at(broker);
    std::vector<UploadOrder> orders;
    for (std::size_t i = 0; i < std::min(queue.size(), count_max); ++i) {
        const Led& led = x_led[queue[i]];
        const Image& image = led.image ? *led.image : stored(led);
        orders.push_back(led.needs_proof ? next_proof(image, led.position, led.kept)
                         : x_rewrites    ? next_rewrite(image, led.position)
                                         : next_upload(image, led.position));
    }
    return orders;
}

// Returns whether the image follows the log. An order may empty a compacted mirror, and its new copy
// may lack any batch, so that copy only has to reach the same offset.
bool CutDraft::take_proof(Led& led, const UploadResult& result) {
    Image& image = edit(led);
    const std::int64_t end = led.kept ? led.kept->end_offset : image.uploaded_end;
    const bool is_copied_again = led.kept && led.is_mirror && led.position.is_compacted;
    if (led.lacks_head || (!is_copied_again && (result.is_diverged || result.common_end != end))) {
        keep_stored(led, led.lacks_head ? 0 : result.common_end);
        return false;
    }
    if (led.position.end_offset < end) {
        miss(led, fmt::format("its log has not reached offset {} again", end));
        return false;
    }
    x_released.push_back({led.position.topic_id, led.position.index});
    led.needs_proof = false;
    led.is_guarded = !led.kept;
    begin_upload(image, led.position);
    return true;
}

// A partition with much to upload goes to the end, so that it does not keep the others waiting.
void CutDraft::take(std::int32_t broker, std::span<const UploadResult> results) {
    std::deque<std::size_t>& queue = x_queues.at(broker);
    for (const UploadResult& result : results.first(std::min(results.size(), queue.size()))) {
        const std::size_t place = queue.front();
        queue.pop_front();
        Led& led = x_led[place];
        Image& image = edit(led);
        if (result.is_diverged && !has_other_records(result) && !led.needs_proof) {
            image.leader_epoch = led.position.leader_epoch;  // the epochs have been compared
        }
        if (!result.problem.empty()) {
            miss(led, result.problem);
            image.rewrite = {};
        } else if (led.needs_proof) {
            if (take_proof(led, result)) {
                queue.push_back(place);
            }
        } else if (has_other_records(result) && led.is_guarded) {
            keep_stored(led, result.common_end);
        } else if (x_rewrites ? take_rewrite(image, result)
                              : take_upload(image, led.position, result)) {
            queue.push_back(place);
        } else if (image.is_missed) {
            miss(led, "it was compacted beyond the cut before its upload");
        }
    }
}

void CutDraft::drop(std::int32_t broker, const std::string& cause) {
    for (const std::size_t place : std::exchange(x_queues.at(broker), {})) {
        miss(x_led[place], cause);
    }
}

// Rewrites that have begun come first, since they stop the cleaner. Merges follow, since they are short
// and their lists grow with every cut.
void CutDraft::plan_rewrites(const RewriteClock& clock) {
    CHECK(busy_brokers().empty());
    (void)cut();
    x_rewrites = true;
    std::vector<std::size_t> whole_logs;
    for (std::size_t place = 0; place < x_led.size(); ++place) {
        Led& led = x_led[place];
        const Image& image = stored(led);
        const bool has_begun = image.rewrite.reached > image.rewrite.base_offset;
        const auto rewrite =
            has_begun ? std::optional(image.rewrite) : due_rewrite(image, led.position, clock);
        if (image.is_missed || !rewrite) {
            continue;
        }
        edit(led).rewrite = *rewrite;
        if (has_begun) {
            x_queues[led.broker].push_front(place);
        } else if (rewrite->is_whole_log) {
            whole_logs.push_back(place);
        } else {
            x_queues[led.broker].push_back(place);
        }
    }
    for (const std::size_t place : whole_logs) {
        x_queues[x_led[place].broker].push_back(place);
    }
}

void CutDraft::set_settings(const kafka::Uuid& topic_id, std::vector<kafka::CutSetting> settings) {
    Shared<Topic>& shared = x_cut.topics.at(topic_id);
    if (shared->settings != settings) {
        Topic topic = *shared;
        topic.settings = std::move(settings);
        shared = std::make_shared<const Topic>(std::move(topic));
    }
}

void CutDraft::leave_out(const kafka::Uuid& topic_id, const std::string& cause) {
    CHECK(x_new_topics.contains(topic_id));
    x_misses.add(fmt::format("{}: {}", x_cut.topics.extract(topic_id).mapped()->name, cause));
    std::erase_if(x_led, [&](const Led& led) { return led.position.topic_id == topic_id; });
    queue_uploads();
}

const Cut& CutDraft::cut() {
    std::map<kafka::Uuid, Topic> changed;
    for (Led& led : x_led) {
        if (led.image && restored_end(*led.image) < led.guarded_end) {
            // Elections before the comparison explain no later loss, but an order to a link
            // has to count until the records that it has dropped are gone from the image.
            Image former = stored(led);
            former.leader_epoch = led.kept ? former.leader_epoch : led.image->leader_epoch;
            park_upload(*led.image, std::move(former), led.position);
        }
        if (led.image && *led.image != stored(led)) {
            CHECK(!invariants(*led.image));
            const kafka::Uuid& id = led.position.topic_id;
            changed.try_emplace(id, *x_cut.topics.at(id))
                .first->second.partitions.at(static_cast<std::size_t>(led.position.index)) =
                std::make_shared<const Image>(std::move(*led.image));
        }
        led.image.reset();
    }
    for (auto& [id, topic] : changed) {
        x_cut.topics[id] = std::make_shared<const Topic>(std::move(topic));
    }
    return x_cut;
}

bool has_news(const Cut& earlier, const Cut& later, const std::set<kafka::Uuid>& ignored) {
    const auto ends_alike = [](const Shared<Image>& one, const Shared<Image>& other) {
        return one->end_offset == other->end_offset && restored_end(*one) == restored_end(*other);
    };
    const auto is_alike = [&](const auto& one, const auto& other) {
        return one.first == other.first && one.second->settings == other.second->settings &&
               (ignored.contains(one.first) ||
                std::ranges::equal(one.second->partitions, other.second->partitions, ends_alike));
    };
    return earlier.metadata() != later.metadata() ||
           !std::ranges::equal(earlier.topics, later.topics, is_alike);
}

void note_gap(const Cut& before, Cut& cut) {
    constexpr std::size_t kGapsMax = 16;  // older ones are joined
    auto& gaps = cut.header.gaps;
    const std::int64_t from = std::max(before.name.time_ms, cut.header.previous_until_ms);
    const std::int64_t to = cut.name.time_ms;
    const bool is_late = to - from > round_millis_max(before.header) && has_news(before, cut, {});
    // A gap that ends in the future comes from a clock that has been corrected.
    if (!gaps.empty() && to > gaps.back().from_ms &&
        (!before.name.is_whole || to < gaps.back().to_ms)) {
        gaps.back().to_ms = to;
    } else if (from >= 0 && (!before.name.is_whole || !cut.name.is_whole || is_late)) {
        gaps.push_back({std::min(from, to), to});
    }
    if (gaps.size() > kGapsMax) {
        gaps[1].from_ms = std::min(gaps[0].from_ms, gaps[1].from_ms);
        gaps.erase(gaps.begin());
    }
}

void forget_objects(Cut& cut, const std::set<ObjectId>& lost) {
    const auto is_hit = [&](const Shared<Image>& image) {
        return !image->is_missed && uses_any(*image, lost);
    };
    for (auto& [id, shared] : cut.topics) {
        if (std::ranges::none_of(shared->partitions, is_hit)) {
            continue;
        }
        Topic topic = *shared;
        for (Shared<Image>& partition : topic.partitions) {
            if (is_hit(partition)) {
                Image image = *partition;
                forget_objects(image, lost);
                partition = std::make_shared<const Image>(std::move(image));
            }
        }
        shared = std::make_shared<const Topic>(std::move(topic));
    }
}

}  // namespace millrace::broker::archive
