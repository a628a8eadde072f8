#include "broker/server/history_watch.h"

#include <algorithm>
#include <ranges>

#include "broker/metadata/zk_paths.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

using controller::HistoryPlan;
using controller::HistoryView;

namespace {

constexpr Duration kRoundPause = 200ms;
// A broker that is killed in a quiet cluster recognizes every backup that is older than this.
constexpr Duration kRoundInterval = 60s;
// All brokers write one znode, so those of a large cluster follow their appends less often.
constexpr Duration kAppendsInterval = 1s;
constexpr Duration kAppendsIntervalPerBroker = 100ms;
// A disk that hangs must not keep a broker that stops in the cluster, or producers without ids.
constexpr Duration kLastStoreWait = 500ms;
constexpr Duration kStoreWait = 5s;

void note_epoch(std::int32_t& highest, std::int32_t epoch) {
    if (epoch <= controller::kPlausibleEpochMax) {
        highest = std::max(highest, epoch);
    }
}

// Whether a read has failed, and neither another try nor the end of the session follows.
bool is_lasting(zk::ErrorCode error) {
    using enum zk::ErrorCode;
    return error != no_node && error != connection_loss && error != throttled_op &&
           error != session_expired && error != auth_failed;
}

void log_plan(const HistoryPlan& plan) {
    const controller::HighestNumbers& highest = plan.memory.highest;
    if (plan.restore == HistoryPlan::Restore::found) {
        log_warning(
            "broker",
            "the coordinators were restored to an earlier state. Leader epochs continue from {}, "
            "controller epochs from {} and producer ids from {}. Each partition gets a leader when "
            "all its replicas are running. Retention and compaction wait: check the settings of "
            "the topics, then run kafka-configs.sh --alter --entity-type brokers --entity-default "
            "--delete-config millrace.retention.hold",
            plan.floors.leader_epoch, highest.controller_epoch, highest.next_producer_id);
        return;
    }
    if (plan.restore == HistoryPlan::Restore::answered) {
        log_warning("broker",
                    "the coordinators were restored to an earlier state, and another broker has "
                    "raised the epochs and producer ids");
    }
    if (plan.deposes_controller) {
        log_warning("broker", "the leader epochs of all partitions continue from {}",
                    plan.floors.leader_epoch);
    }
    if (plan.passes_foreign_ids) {
        log_info("broker",
                 "new producer ids continue from {}, above those in the logs, which include the "
                 "ids that links have copied from other clusters",
                 highest.next_producer_id);
    } else if (plan.raises_producer_ids) {
        log_warning("broker",
                    "this broker knows a producer id that the coordinators have not given out; "
                    "new ids continue from {}",
                    highest.next_producer_id);
    }
}

}  // namespace

struct HistoryWatch::Round {
    controller::HistoryInput input;
    HistoryView view;
    std::size_t open_reads = 0;
    bool only_confirms = false;
    std::vector<std::function<void(bool)>> waiting;
};

Status HistoryWatch::open(const std::vector<log::LogDirectory*>& directories) {
    x_memory = TRY(x_files.open(directories));
    for (log::LogDirectory* directory : directories) {
        for (const log::PartitionLog* log : directory->all()) {
            note_epoch(x_in_logs.leader_epoch, log->epochs().latest());
            for (const auto& [id, producer] : log->producers().producers()) {
                note_epoch(x_in_logs.leader_epoch, producer.coordinator_epoch);
                if (producer.producer_id < controller::kPlausibleProducerIdMax / 2) {
                    x_in_logs.next_producer_id =
                        std::max(x_in_logs.next_producer_id, producer.producer_id + 1);
                }
            }
        }
    }
    watch_appends(x_files.sum_of_log_ends());
    return {};
}

void HistoryWatch::watch_appends(std::uint64_t last_sum) {
    const auto look = [this, last_sum] {
        if (x_is_finishing) {
            return;
        }
        // No other replica has what the only live broker appends.
        const bool has_peers = x_is_attached && x_metadata.all_brokers().size() > 1;
        const std::uint64_t sum = has_peers ? x_files.sum_of_log_ends() : last_sum;
        if (sum != last_sum) {
            changed();
        }
        watch_appends(sum);
    };
    const Duration shared = kAppendsIntervalPerBroker * std::ssize(x_metadata.all_brokers());
    x_loop.run_after(std::clamp(shared, kAppendsInterval, kRoundInterval), x_life.guard(look));
}

void HistoryWatch::attach(std::function<void()> then) {
    x_is_attached = true;
    x_on_ready = std::move(then);
    begin_round();
}

void HistoryWatch::detach() {
    x_is_attached = false;
    x_on_ready = nullptr;
    x_loop.cancel(x_timer);
    std::vector<std::function<void(bool)>> waiting = std::exchange(x_waiting, {});
    if (const std::shared_ptr<Round> round = std::exchange(x_round, nullptr)) {
        std::ranges::move(round->waiting, std::back_inserter(waiting));
    }
    for (const auto& then : waiting) {
        then(false);
    }
}

void HistoryWatch::changed() {
    if (!std::exchange(x_is_outdated, true) && x_round == nullptr) {
        run_at(x_last_round + kRoundPause);
    }
}

void HistoryWatch::remember(std::function<void(bool)> then) {
    if (!x_is_attached) {
        then(false);
        return;
    }
    x_waiting.push_back(std::move(then));
    begin_round();
}

void HistoryWatch::finish(std::function<void()> then) {
    x_is_finishing = true;
    x_on_ready = nullptr;
    if (x_is_attached && !x_session.client().connected()) {
        detach();
    }
    const auto leave = [this, then = std::move(then)](bool) {
        detach();
        then();
    };
    // The second round confirms a number that no copy of the running broker's disks has.
    x_is_outdated = true;
    remember([this, leave](bool) {
        x_files.when_idle(at_the_latest(kLastStoreWait, [this, leave] { remember(leave); }));
    });
}

std::function<void()> HistoryWatch::at_the_latest(Duration wait, std::function<void()> then) {
    auto once = [open = std::make_shared<std::function<void()>>(std::move(then))] {
        if (const auto due = std::exchange(*open, nullptr)) {
            due();
        }
    };
    x_loop.run_after(wait, x_life.guard(once));
    return once;
}

void HistoryWatch::stored() {
    x_is_unconfirmed = true;
    if (!x_is_outdated && !x_is_finishing) {
        begin_round();
    }
}

void HistoryWatch::run_at(Instant when) {
    x_loop.cancel(x_timer);
    if (x_is_attached) {
        x_timer = x_loop.run_at(when, [this] { begin_round(); });
    }
}

void HistoryWatch::begin_round() {
    if (!x_is_attached || x_round != nullptr) {
        return;
    }
    x_loop.cancel(x_timer);
    x_round = std::make_shared<Round>();
    x_round->only_confirms =
        x_is_unconfirmed && !x_is_outdated && (x_waiting.empty() || x_is_finishing);
    x_is_outdated = x_is_unconfirmed = false;
    if (!x_round->only_confirms) {
        x_last_round = x_loop.now();
    }
    x_round->waiting = std::exchange(x_waiting, {});
    controller::HistoryInput& input =
        x_round->input = {.cluster_id = x_session.identity().cluster_id,
                          .broker_id = x_session.identity().broker_id,
                          .memory = x_memory,
                          .seen = x_in_logs,
                          .raise_above = x_raise_above,
                          .stored = x_files.stored_writes(),
                          .behind_bucket = x_behind_bucket};
    for (const controller::CachedTopic& topic : x_metadata.topics() | std::views::values) {
        for (const controller::CachedPartition& partition : topic.partitions | std::views::values) {
            note_epoch(input.seen.leader_epoch, partition.leader_epoch);
        }
    }
    // The record is read first. Its version then shows whether a raise came between the reads.
    namespace paths = controller::paths;
    read(x_round, paths::kHistory, &HistoryView::history);
    read(x_round, paths::kControllerEpoch, &HistoryView::controller_epoch);
    read(x_round, paths::kController, &HistoryView::controller);
    read(x_round, paths::kProducerIdBlock, &HistoryView::producer_ids);
    read(x_round, paths::kLevels, &HistoryView::levels);
    read(x_round, paths::config(paths::kAllBrokersEntity), &HistoryView::default_settings);
}

void HistoryWatch::read(const std::shared_ptr<Round>& round, std::string_view path,
                        std::optional<zk::NodeData> HistoryView::* node) {
    ++round->open_reads;
    auto take = [this, round, node, path = std::string(path)](zk::Answer<zk::NodeData> answer) {
        if (round != x_round) {
            return;
        }
        if (answer.ok()) {
            round->view.*node = std::move(answer.value);
        } else if (x_on_ready && is_lasting(answer.error)) {
            // A broker that went on could lead with an old volume, or with the ISRs of a backup.
            log_error(
                "broker",
                "reading {} failed with {}, so the broker cannot rule out a restore of the "
                "coordinators or of a volume; check the ACL of that znode and the broker's credentials",
                path, zk::name_of(answer.error));
            detach();
            x_hooks.on_fatal();
            return;
        } else if (answer.error != zk::ErrorCode::no_node) {
            failed(answer.error, false);
            return;
        }
        if (--round->open_reads == 0) {
            write(round);
        }
    };
    x_session.client().get_data(path, {}, std::move(take));
}

void HistoryWatch::write(const std::shared_ptr<Round>& round) {
    Result<HistoryPlan> plan = controller::plan_history(round->view, round->input);
    if (!plan) {
        log_error("broker", "{}: {}; run the release that wrote this znode",
                  controller::paths::kHistory, plan.error().message);
        if (!x_has_served) {
            x_hooks.on_fatal();
            return;
        }
        end_round();
        return;
    }
    if (!x_has_served && x_files.distrust(plan->old_directories)) {
        x_files.store(x_memory.emplace(plan->known));
    }
    // The reads of a start would queue behind this write, so the next round makes it.
    if (x_on_ready && round->waiting.empty() && plan->ops.size() == 1 &&
        plan->restore == HistoryPlan::Restore::none) {
        x_is_outdated = true;
        end_round();
        return;
    }
    const std::vector<zk::MultiOp> ops = std::move(plan->ops);
    x_session.client().multi(
        ops, [this, round, plan = *std::move(plan)](const zk::Answer<zk::MultiResults>& answer) {
            if (round == x_round) {
                answer.ok() ? written(*round, plan)
                            : failed(answer.error, plan.restore == HistoryPlan::Restore::found);
            }
        });
}

void HistoryWatch::written(const Round& round, const HistoryPlan& plan) {
    log_plan(plan);
    if (round.only_confirms) {
        x_memory->write = plan.memory.write;  // storing this alone would need another confirmation
    }
    if (std::exchange(x_memory, plan.memory) != plan.memory) {
        x_files.store(plan.memory);
    }
    if (plan.restore != HistoryPlan::Restore::none || x_restored_floor > 0) {
        x_behind_bucket.reset();
        x_restored_floor = plan.floors.leader_epoch;
    }
    if (x_raise_above == round.input.raise_above) {
        x_raise_above.reset();
    }
    if (plan.deposes_controller) {
        x_gate.floor_raised(plan.floors.leader_epoch, plan.memory.highest.controller_epoch);
        x_hooks.on_deposed(plan.memory.highest.controller_epoch);
    }
    if (plan.restore != HistoryPlan::Restore::none && !x_on_ready && !x_is_finishing) {
        // The session has outlived the restore, and its watches have missed what that changed.
        detach();
        x_session.renew();
        return;
    }
    end_round();
}

void HistoryWatch::failed(zk::ErrorCode error, bool has_found_restore) {
    using enum zk::ErrorCode;
    const bool was_outrun = error == bad_version || error == node_exists || error == no_node;
    const bool is_passing = error == connection_loss || error == throttled_op;
    // Until the numbers are raised, the broker would serve with the ISRs and ids of the backup.
    const bool must_insist = has_found_restore && !was_outrun && !is_passing;
    if (error == session_expired || error == auth_failed ||
        ((is_passing || must_insist) && x_is_finishing)) {
        detach();
    } else if (was_outrun || is_passing || must_insist) {
        if (must_insist) {
            log_limited(LogLevel::error, "broker", x_loop.now(),
                        "the coordinators were restored to an earlier state, and raising the "
                        "epochs failed with {}. The broker waits until it may write {} and the "
                        "znodes of Kafka; check their ACLs",
                        zk::name_of(error), controller::paths::kHistory);
        }
        (x_round->only_confirms ? x_is_unconfirmed : x_is_outdated) = true;
        std::ranges::move(std::exchange(x_round, nullptr)->waiting, std::back_inserter(x_waiting));
        // Brokers hear of a change together, and a random pause lets one after the other write.
        const std::int64_t pause_max = was_outrun ? 20 : to_millis(kRoundPause);
        run_at(x_loop.now() + std::chrono::milliseconds(x_loop.random().between(1, pause_max)));
    } else {
        log_limited(
            LogLevel::warning, "broker", x_loop.now(),
            "reading or writing {} failed with {}; until its ACL and those of Kafka's "
            "znodes admit this broker, it can miss a restore of the coordinators or of a volume",
            controller::paths::kHistory, zk::name_of(error));
        end_round();
    }
}

void HistoryWatch::end_round() {
    const std::shared_ptr<Round> round = std::exchange(x_round, nullptr);
    const bool is_due = !x_waiting.empty() || (x_is_unconfirmed && !x_is_outdated);
    run_at(is_due ? x_loop.now() : x_last_round + (x_is_outdated ? kRoundPause : kRoundInterval));
    for (const auto& then : round->waiting) {
        x_is_finishing ? then(true)
                       : x_files.when_stored(at_the_latest(kStoreWait, [then] { then(true); }));
    }
    x_has_served = true;
    if (const auto then = std::exchange(x_on_ready, nullptr)) {
        then();
    }
}

void HistoryWatch::raise_epochs_above(std::int32_t epoch) {
    x_raise_above = std::max(x_raise_above.value_or(0), epoch);
    changed();
}

std::int32_t HistoryWatch::follow_bucket(std::int32_t epoch) {
    constexpr std::int64_t kSkippedIdsMax = 1'000 * controller::kProducerIdStep;
    if (epoch < x_restored_floor) {
        return x_restored_floor;
    }
    if (x_restored_floor > 0) {
        raise_epochs_above(epoch);
    } else if (!x_behind_bucket) {
        x_behind_bucket = x_loop.random().between(0, kSkippedIdsMax);
        changed();
    }
    return 0;
}

bool HistoryWatch::admits(const replica::Partition& partition, replica::EpochGate::Offer offer) {
    using enum replica::EpochGate::Verdict;
    note_epoch(offer.log_epoch, partition.log().epochs().latest());
    const std::string name = partition.id().to_string();
    switch (x_gate.judge(partition.id(), offer)) {
        case admitted:
            return true;
        case spent:
            log_warning("replica",
                        "{}: the controller has missed the crash of this broker, which registers "
                        "again to lead in a later epoch than {}",
                        name, offer.leader_epoch);
            x_session.renew();
            return false;
        case behind:
            log_warning("replica",
                        "{}: the log has the leader epoch {}, and the controller says {}; the "
                        "partition waits until the epochs have been raised",
                        name, offer.log_epoch, offer.leader_epoch);
            raise_epochs_above(offer.log_epoch);
            return false;
        case admitted_behind:
            log_error("replica",
                      "{}: the log has the leader epoch {}, and the controller stays at {}. "
                      "Followers, transactions and queues may stop until a broker of this release "
                      "of Millrace becomes the controller",
                      name, offer.log_epoch, offer.leader_epoch);
            return true;
    }
    return true;
}

}  // namespace millrace::broker::server
