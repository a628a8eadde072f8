#include "broker/tier/service/writers.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/metadata/zk_paths.h"
#include "lib/base/collections.h"
#include "lib/kafka/hashing.h"

namespace millrace::broker::tier {
namespace {

constexpr Duration kListingPatience = 5s;
// A copy that restarts is silent for a while.
constexpr int kAnswerTimesAfterCopy = 10;
constexpr const char* kHoldSetting = "millrace.retention.hold";

constexpr events::Kind kBucketAhead{"tier_bucket_ahead", "tier", LogLevel::warning,
                                    events::Weight::audit};
constexpr events::Kind kCopyFound{"tier_copy_found", "tier", LogLevel::error,
                                  events::Weight::audit};

// A call has four digits each for the broker and its bucket, its coordinators, and its machine.
std::uint64_t origin_of_calls(const api::Services& services, const std::string& url) {
    const auto tag = [](const std::string& text) {
        return static_cast<std::uint32_t>(kafka::murmur2(as_bytes(text))) & 0xffffULL;
    };
    const Config& config = services.config.in_force();
    std::string machine = services.config.values().log_directories.front();
    if (const auto found = config.values().find("advertised.listeners");
        found != config.values().end()) {
        machine += found->second.text.substr(
            0, found->second.text.find(':', found->second.text.find('/')));
    }
    return tag(url + std::to_string(services.broker_id)) << 48 |
           tag(services.config.values().coordinators) << 32 | tag(machine) << 16;
}

// Whether this broker has called only from other machines and with other coordinators, as its
// original has if that was stopped ever since the copy.
bool has_called_elsewhere(const bucket::Roll& roll, std::uint64_t origin) {
    const std::string here = bucket::mark_name(0, origin);
    bool has_called = false;
    for (const auto& [name, is_own] : roll.calls) {
        const auto shares = [&](std::size_t tag) {
            const std::size_t at = here.find('-') + 1 + 4 * tag;
            return name.size() == here.size() && name.compare(at, 4, here, at, 4) == 0;
        };
        if (is_own && shares(0) && (shares(1) || shares(2))) {
            return false;
        }
        has_called |= is_own && shares(0);
    }
    return has_called;
}

}  // namespace

Duration Writers::short_period() const {
    return std::clamp<Duration>(x_services.config.values().tier.task_interval, 200ms, 5s);
}

std::string Writers::key_of(std::string_view name) const {
    return bucket::writers_prefix(x_services.cluster_id) + std::string(name);
}

bool Writers::is_store_silent() const {
    return x_silent_from && now() >= *x_silent_from;
}

bool Writers::is_copy_running() const {
    return x_copy_seen_at && now() - *x_copy_seen_at < kAnswerTimesAfterCopy * answer_time();
}

bool Writers::share_bucket(std::span<const std::int32_t> brokers) const {
    return std::ranges::all_of(brokers, [this](std::int32_t id) {
        return x_roll.urls.contains(id) && x_roll.urls.at(id) == x_store.store().name();
    });
}

Status Writers::may_write() const {
    if (is_copy()) {
        return fail(
            Errc::already_exists,
            fmt::format("another cluster with the same id writes to {}, so this one is a "
                        "copy, and neither uploads nor deletes. Stop the other one, or give "
                        "this one a copy of the objects at another URL; then end {}",
                        x_store.store().name(), kHoldSetting));
    }
    if (x_is_alone && x_call.stored_at) {
        return {};
    }
    TRY(x_problem);
    return fail(Errc::conflict, "another copy of this cluster may still answer");
}

Status Writers::may_remove() const {
    TRY(may_write());
    if (is_copy_running()) {
        return fail(Errc::already_exists,
                    fmt::format("a copy of this cluster reads {}, so no object is deleted. Stop "
                                "the copy, or give it a copy of the objects at another URL",
                                x_store.store().name()));
    }
    TRY(x_problem);
    const bool is_late = is_store_silent() || now() > x_due + kListingPatience;
    return is_late ? fail(Errc::conflict, "a copy may have begun since the last round") : Status();
}

Job<> Writers::admit(std::int32_t leader_epoch) {
    if (!x_has_looked && x_problem) {
        CO_TRY(co_await x_looked.wait(kListingPatience));
    }
    if (!x_has_looked || is_copy()) {
        co_return may_write();
    }
    co_return x_is_behind ? admit_behind(leader_epoch, 0) : Status();
}

Status Writers::admit_behind(std::int32_t leader_epoch, std::int32_t bucket_epoch) {
    if (!std::exchange(x_is_behind, true)) {
        x_services.events.emit(
            {kBucketAhead, events::of_cluster("the bucket"),
             "it is ahead of the coordinators, or was used from elsewhere",
             "the cluster counts as restored; keep retention held if its original may return",
             "the servers were started from copies of their disks, or such a copy has run"});
    }
    const std::int32_t floor = x_follow(bucket_epoch);
    if (floor == 0 || leader_epoch < floor) {
        return fail(Errc::conflict, "the leader epochs are being raised above the bucket's");
    }
    return {};
}

void Writers::tick(bool has_tiered_topics) {
    if (!x_heads.knows_topics() || x_round.size() > 0) {
        return;
    }
    x_is_alone |= !has_tiered_topics && !is_copy();
    x_may_have_marks |= has_tiered_topics;
    const bool is_leaving = !has_tiered_topics && x_has_looked;
    if (x_may_have_marks && (now() >= x_due || is_leaving)) {
        x_round.start(has_tiered_topics ? round() : leave(),
                      [this, began = now()](const Status& status) { ended(status, began); });
    }
}

// It is enough that one broker listens closely.
void Writers::ended(const Status& status, Instant began) {
    const bool is_passing =
        !status && (status.error().code == Errc::conflict || status.error().code == Errc::busy);
    x_problem = is_passing ? Status() : status;
    const bool listens = !status || x_services.cluster.is_controller();
    const Instant due = x_due;
    x_due = began + (listens ? short_period()
                             : std::clamp<Duration>(x_services.config.values().tier.task_interval,
                                                    short_period(), 30s));
    if (is_passing || !x_may_have_marks) {
        x_due = std::min(due, began);
    } else if (status && !x_is_alone && x_call.stored_at) {
        x_due = std::min(x_due, *x_call.stored_at + answer_time());
    }
    if (!is_passing) {
        x_looked.notify();
    }
}

Job<bucket::MarkNames> Writers::list() {
    const std::string prefix = key_of("");
    bucket::MarkNames names;
    x_silent_from = x_silent_from.value_or(now() + kListingPatience);
    const Status listed = co_await x_store.visit(prefix, [&](const object_store::Object& object) {
        names.insert(object.key.substr(prefix.size()));
    });
    x_silent_from = listed ? std::nullopt : std::optional(now());
    CO_TRY(listed);
    co_return names;
}

Job<> Writers::remove(bucket::MarkNames names) {
    const auto key = std::bind_front(&Writers::key_of, this);
    co_return co_await x_store.remove_keys(to_vector<std::string>(names, key));
}

// It runs beside the rounds, and marks that stay do no harm.
void Writers::tidy(bucket::MarkNames names) {
    if (x_tidying.size() == 0) {
        x_tidying.start(remove(std::move(names)), [](const Status& /*removed*/) {});
    }
}

Job<> Writers::change(std::function<void(bucket::Roll&)> edit) {
    x_roll = CO_TRY(co_await x_heads.update_roll(std::move(edit)));
    co_return {};
}

Job<> Writers::round() {
    const bool has_waited = x_call.stored_at && now() >= *x_call.stored_at + answer_time();
    const bucket::MarkNames listed = CO_TRY(co_await list());
    x_roll = CO_TRY(co_await x_heads.read_roll());
    const bucket::RollNews news = bucket::compare_roll(x_roll, listed);
    const bucket::MarkNames before = std::exchange(x_copy_marks, news.copy_marks);
    if (is_copy() || news.is_answered) {
        co_return co_await stand_aside(news);
    }
    if (!x_has_looked) {
        if (listed.empty()) {
            CO_TRY(co_await check_directory());
        }
        CO_TRY(co_await take_first_look(news));
    } else if (!std::ranges::includes(before, news.copy_marks)) {
        x_copy_seen_at = now();
    }
    // Another broker may have taken the answer to the call, and asked again since.
    if (const auto own = x_roll.calls.find(x_call.name);
        own != x_roll.calls.end() && !own->second) {
        x_is_alone = false;
        x_call = {};
    }
    if (x_call.stored_at && !news.has_call) {
        x_call = {};
    }
    if (!x_call.stored_at) {
        co_return co_await call(news);
    }
    x_is_alone |= has_waited;
    if (x_is_alone) {
        CO_TRY(co_await answer(news, listed));
    }
    co_return {};
}

// Nothing tells a bare mount point from a directory that was emptied, so a person has to.
Job<> Writers::check_directory() {
    const std::string& url = x_store.store().name();
    if (!url.starts_with("file:") ||
        std::ranges::count(x_roll.urls | std::views::values, url) == 0) {
        co_return {};
    }
    for (const std::string& prefix : {key_of(""), bucket::topics_prefix(x_services.cluster_id)}) {
        if (!CO_TRY(co_await x_store.list(prefix, "")).objects.empty()) {
            co_return {};
        }
    }
    co_return fail(Errc::invalid_argument,
                   fmt::format("{} has none of this cluster's objects, so its file system may not "
                               "be mounted. Mount it. If its contents are lost, create the empty "
                               "file {} in it",
                               url, key_of("new")));
}

// The calls stay unknown until the restore is recorded, so a crash does not hide it.
Job<> Writers::take_first_look(const bucket::RollNews& news) {
    if (!news.unknown_calls.empty() ||
        (news.has_call &&
         has_called_elsewhere(x_roll, origin_of_calls(x_services, x_store.store().name())))) {
        x_is_alone = false;
        CO_TRY(admit_behind(INT32_MAX, 0));
        CO_TRY(co_await change([&](bucket::Roll& roll) { roll.note(news.unknown_calls, false); }));
    }
    x_has_looked = true;
    x_looked.notify();
    co_return {};
}

Job<> Writers::call(const bucket::RollNews& news) {
    if (x_call.name.empty()) {
        const std::uint64_t origin = origin_of_calls(x_services, x_store.store().name());
        x_call.name =
            bucket::mark_name(news.next_number, origin + x_services.loop.random().below(1 << 16));
    }
    CO_TRY(co_await change([this](bucket::Roll& roll) { roll.note({x_call.name}, true); }));
    CO_TRY(co_await x_store.put(key_of(x_call.name), {}));
    CO_TRY(co_await change(
        [this](bucket::Roll& roll) { roll.urls[x_services.broker_id] = x_store.store().name(); }));
    x_call.stored_at = now();
    co_return {};
}

Job<> Writers::answer(const bucket::RollNews& news, const bucket::MarkNames& listed) {
    if (const std::string name = x_answered + std::string(bucket::kAnswerSuffix);
        is_copy_running() && listed.contains(x_answered) && !listed.contains(name)) {
        CO_TRY(co_await x_store.put(key_of(name), {}));
    }
    for (const std::string& call : news.unknown_calls) {
        x_answered = call;
        x_copy_seen_at = now();
        if (const std::string name = call + std::string(bucket::kAnswerSuffix);
            !listed.contains(name)) {
            CO_TRY(co_await x_store.put(key_of(name), {}));
        }
        CO_TRY(co_await change([&](bucket::Roll& roll) { roll.note({call}, false); }));
        x_services.events.emit({kCopyFound, events::of_cluster("the bucket"),
                                "no object is deleted while a copy of this cluster runs", call,
                                "another cluster with the same id has begun to use it"});
    }
    if (!is_copy_running() && x_services.cluster.is_controller()) {
        tidy(news.outdated);
    }
    co_return {};
}

// A copy calls again when a person ends the hold.
Job<> Writers::stand_aside(const bucket::RollNews& news) {
    const std::string entity(controller::paths::kAllBrokersEntity);
    api::Cluster& cluster = x_services.cluster;
    x_is_alone = false;
    x_call = {};
    if (!is_copy()) {
        CO_TRY(co_await Future<>([&](const auto& done) {
            cluster.alter_config(
                entity, {{kHoldSetting, "true"}}, false,
                [done](kafka::ErrorCode error, const std::string& why) {
                    done(error == kafka::ErrorCode::none ? Status() : fail(Errc::busy, why));
                });
        }));
        CO_TRY(co_await change([](bucket::Roll& roll) { roll.is_copy = true; }));
        x_services.events.emit({kCopyFound, events::of_cluster("the bucket"),
                                "this cluster is a copy, and only reads it", "retention is held",
                                "another cluster with the same id writes to it"});
    }
    x_has_looked = true;
    // Defaults that cannot be read do not end the hold, and the marks have to go on.
    const Result<controller::ConfigMap> defaults = co_await x_heads.read_defaults();
    if (defaults && (!defaults->contains(kHoldSetting) || defaults->at(kHoldSetting) != "true")) {
        co_return co_await change([&](bucket::Roll& roll) {
            if (std::exchange(roll.is_copy, false)) {
                roll.note(news.unknown_calls, false);
                std::ranges::fill(roll.calls | std::views::values, false);
            }
        });
    }
    const std::string mark = bucket::mark_name(news.next_number, x_services.loop.random().next()) +
                             std::string(bucket::kCopySuffix);
    // Where marks cannot be deleted, no other object can.
    if (news.copy_marks.size() < bucket::Roll::kCallsMax) {
        CO_TRY(co_await x_store.put(key_of(mark), {}));
    }
    tidy(news.copy_marks);
    co_return {};
}

// The roll keeps its calls, because the write of one may still arrive.
Job<> Writers::leave() {
    x_has_looked = false;
    x_call.stored_at.reset();
    x_roll = CO_TRY(co_await x_heads.read_roll());
    if (!is_copy() && !(x_roll.urls.empty() && x_call.name.empty())) {
        const bucket::MarkNames listed = CO_TRY(co_await list());
        x_roll = CO_TRY(co_await x_heads.read_roll());
        if (bucket::compare_roll(x_roll, listed).unknown_calls.empty()) {
            CO_TRY(co_await remove(listed));
        }
        CO_TRY(co_await change([](bucket::Roll& roll) { roll.urls.clear(); }));
    }
    x_call = {};
    x_may_have_marks = false;
    co_return {};
}

}  // namespace millrace::broker::tier
