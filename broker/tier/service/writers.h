// This broker's part in the roll call (format/roll_call.h), which says whether the bucket is the
// right one, whether it is ahead of the coordinators, and whether this cluster may change it.
#pragma once

#include "broker/api/call/services.h"
#include "broker/tier/format/roll_call.h"
#include "broker/tier/service/head_store.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::tier {

class Writers {
 public:
    // See HistoryWatch::follow_bucket.
    using FollowBucket = std::function<std::int32_t(std::int32_t)>;

    Writers(api::Services& services, HeadStore& heads, StoreAccess& store, FollowBucket follow)
        : x_services(services), x_heads(heads), x_store(store), x_follow(std::move(follow)) {}

    // Begins a round if one is due. Without tiered topics it removes the marks, and then rests.
    void tick(bool has_tiered_topics);
    void stop() { x_round.clear(); }

    // Errors of these four: conflict (not yet), and problems that a person should hear of.
    // Waits for the first round, and tells whether a leader of this epoch may go by the bucket.
    Job<> admit(std::int32_t leader_epoch);
    // For a leader that has found the bucket ahead of its head, with this latest epoch.
    Status admit_behind(std::int32_t leader_epoch, std::int32_t bucket_epoch);
    Status may_write() const;
    Status may_remove() const;

    bool is_behind() const { return x_is_behind; }
    bool is_copy() const { return x_roll.is_copy; }
    // Whether the last listing has failed, or takes longer than a client should wait.
    bool is_store_silent() const;
    bool may_have_marks() const { return x_may_have_marks; }
    // Whether all these brokers have the same millrace.bucket.url as this one.
    bool share_bucket(std::span<const std::int32_t> brokers) const;

 private:
    struct Call {
        std::string name = {};
        std::optional<Instant> stored_at = std::nullopt;
    };

    Instant now() const { return x_services.loop.now(); }
    Duration short_period() const;
    // Within this time a running cluster answers a call.
    Duration answer_time() const { return 2 * short_period() + 1s; }
    bool is_copy_running() const;
    std::string key_of(std::string_view name) const;
    Job<bucket::MarkNames> list();
    Job<> remove(bucket::MarkNames names);
    void tidy(bucket::MarkNames names);
    Job<> change(std::function<void(bucket::Roll&)> edit);

    Job<> round();
    Job<> check_directory();
    Job<> take_first_look(const bucket::RollNews& news);
    Job<> call(const bucket::RollNews& news);
    Job<> answer(const bucket::RollNews& news, const bucket::MarkNames& listed);
    Job<> stand_aside(const bucket::RollNews& news);
    Job<> leave();
    void ended(const Status& status, Instant began);

    api::Services& x_services;
    HeadStore& x_heads;
    StoreAccess& x_store;
    FollowBucket x_follow;
    bucket::Roll x_roll;
    Call x_call;
    std::string x_answered;  // the last call of a copy
    Status x_problem;        // of the last round
    bool x_has_looked = false;
    bool x_is_behind = false;
    bool x_is_alone = false;  // nobody has answered its call, or it has seen tiering begin
    bool x_may_have_marks = true;
    bucket::MarkNames x_copy_marks;  // at the last round
    std::optional<Instant> x_copy_seen_at;
    std::optional<Instant> x_silent_from;
    Instant x_due{};
    jobs::Signal x_looked{x_services.loop};
    jobs::Jobs x_round;
    jobs::Jobs x_tidying;
};

}  // namespace millrace::broker::tier
