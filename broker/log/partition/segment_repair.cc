#include "broker/log/partition/segment_repair.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/look_up.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr Duration kCheckpointPoll = 20ms;

// The active segment is closed first, because the repair replaces a whole file.
Result<SegmentSet::Iterator> segment_to_repair(LogParts& log, std::int64_t base_offset) {
    const auto at = log.segments().all().find(base_offset);
    if (!log.life().is_working() || at == log.segments().end() || !at->second->damage()) {
        return fail(Errc::conflict, "the damaged segment is gone");
    }
    if (log.claims().is_rewriting() || log.life().is_paused()) {
        return fail(Errc::busy, "the log is being compacted or moved");
    }
    if (at->second.get() == &log.segments().active()) {
        if (log.segments().end_offset() == base_offset) {
            return fail(Errc::conflict, "the damaged segment has no offsets");
        }
        TRY(log.life().offline_unless_busy(log.roller().roll_for_repair()));
    }
    if (log.durability().replaceable_end() < log.segments().end_of(at) ||
        !log.durability().is_settled()) {
        log.durability().sync_soon();
        return fail(Errc::busy, "the segment is being synced");
    }
    return at;
}

}  // namespace

void SegmentRepair::start(LogParts& log, RepairJob job) {
    const auto damaged = segment_to_repair(log, job.segment_base_offset);
    if (!damaged) {
        log.loop().post(
            [then = std::move(job.then), error = damaged.error()] { then(fail(error)); });
        return;
    }
    const auto repair = std::make_shared<SegmentRepair>(log, std::move(job));
    if (!repair->x_rules.may_have_gaps) {
        (void)repair->rewrite_next(log);
        return;
    }
    RepairSurvey& survey = repair->x_survey.emplace(repair->x_sources, repair->x_damaged,
                                                    repair->x_rules, repair->x_peer);
    repair->run([&survey] { return survey.advance(); }, &SegmentRepair::surveyed);
}

SegmentRepair::SegmentRepair(LogParts& log, RepairJob job)
    : x_log(log.weak()),
      x_claim(log.claims().take(SegmentClaims::Purpose::repair)),
      x_disk(log.context().disk),
      x_job(std::move(job)),
      x_generation(log.segments().generation()),
      x_pending_cut(log.truncations().pending()),
      x_rules{.epochs = log.epochs(),
              .log_start = log.segments().start_offset(),
              .may_have_gaps = log.config().cleanup_compact || log.segments().cleaned_to()} {
    const std::int64_t end_offset = x_pending_cut.value_or(log.segments().end_offset());
    for (auto at = log.segments().begin(); at != log.segments().end(); ++at) {
        if (at->first == x_job.segment_base_offset) {
            x_damaged = x_sources.size();
        } else if (at->first > x_job.segment_base_offset && at->first >= end_offset) {
            break;
        }
        const SegmentFacts facts = log.segments().facts_of(at);
        const std::optional<BatchFault>& damage = at->second->damage();
        x_sources.push_back(
            {.file = at->second->log_file(),
             .facts = facts,
             .end_offset = std::min(facts.end_offset, end_offset),
             .damage_position = damage ? std::optional(damage->position) : std::nullopt});
    }
}

void SegmentRepair::run(const Work& work, Next next) {
    const auto outcome = std::make_shared<Result<bool>>();
    x_disk.submit(
        x_job.lane, [self = shared_from_this(), work, outcome] { *outcome = work(); },
        [self = shared_from_this(), work, next, outcome] { self->go_on(*outcome, work, next); });
}

void SegmentRepair::go_on(const Result<bool>& is_complete, Work work, Next next) {
    const auto log = x_log.lock();
    if (!log || !log->life().is_working() || log->life().is_paused() ||
        log->segments().generation() != x_generation ||
        log->truncations().pending() != x_pending_cut) {
        end(fail(Errc::conflict, "the log was truncated or closed meanwhile"));
    } else if (!is_complete && is_complete.error().code == Errc::would_block) {
        fetch(std::move(work), next);
    } else if (!is_complete) {
        end(fail(is_complete.error()));
    } else if (!*is_complete) {
        run(work, next);
    } else if (const Status status = (this->*next)(*log); !status) {
        end(status);
    }
}

void SegmentRepair::fetch(Work work, Next next) {
    x_job.fetch(x_peer.wanted_offset(), [self = shared_from_this(), work = std::move(work),
                                         next](Result<Bytes> batches) {
        if (!batches) {
            self->end(fail(batches.error()));
            return;
        }
        // The checksums of the response are verified on the lane too.
        const auto taken = std::make_shared<Status>();
        self->x_disk.submit(
            self->x_job.lane,
            [self, taken, response = std::move(*batches)]() mutable {
                *taken = self->x_peer.take(std::move(response));
            },
            [self, taken, work, next] {
                self->go_on(*taken ? Result<bool>(false) : fail(taken->error()), work, next);
            });
    });
}

Status SegmentRepair::surveyed(LogParts& log) {
    for (const auto& [base_offset, fault] : x_survey->faults()) {
        (void)log.segments().at(base_offset).note_damage(fault);
    }
    x_edits = x_survey->take_edits();
    for (std::size_t at = 0; at < x_damaged; ++at) {
        const SegmentFacts& facts = x_sources[at].facts;
        if (!x_edits.touch(facts.base_offset, facts.end_offset)) {
            continue;
        }
        if (log.segments().at(facts.base_offset).damage()) {
            return fail(
                Errc::conflict,
                fmt::format("the segment at offset {} must be repaired first", facts.base_offset));
        }
        x_edited.push_back(at);
    }
    if (!x_edits.dead_records.empty() || !x_edits.dead_batches.empty()) {
        log_warning(
            "log",
            "{}: the repair leaves out {} deleted or superseded records and {} batches of "
            "ended transactions, because compaction has removed their tombstones or markers",
            log.partition().to_string(), x_edits.dead_records.size(), x_edits.dead_batches.size());
    }
    return rewrite_next(log);
}

Status SegmentRepair::rewrite_next(LogParts& log) {
    const RepairSource& source = x_edited.empty() ? damaged() : x_sources[x_edited.front()];
    std::uint64_t kept_bytes = damaged().facts.size;
    for (const std::size_t at : x_edited) {
        kept_bytes += x_sources[at].facts.size;
    }
    x_rewrite = std::make_unique<SegmentRewrite>(log, source, x_rules, x_edits, x_peer,
                                                 kept_bytes - source.facts.size);
    run([this] { return x_rewrite->advance(); }, &SegmentRepair::rewritten);
    return {};
}

Status SegmentRepair::rewritten(LogParts& log) {
    if (x_edited.empty()) {
        if (x_survey && x_survey->taken() != x_rewrite->taken()) {
            return peer_has_changed();
        }
        mark_dirty(log);
        x_rebuild.emplace(log, x_rewrite->copy_for_view(), is_cut());
        run([this] { return x_rebuild->advance(); }, &SegmentRepair::rebuilt);
        return {};
    }
    if (const auto& fault = x_rewrite->walk().first_fault()) {
        const std::int64_t base_offset = x_sources[x_edited.front()].facts.base_offset;
        return fail(log.segments().at(base_offset).note_damage(*fault));
    }
    TRY(log.life().offline_on_error(x_rewrite->install(log)));
    x_edited.pop_front();
    return rewrite_next(log);
}

// The other replica may have kept values that were removed here. Unless they count as dirty, also
// after a crash, compaction would remove their tombstones and leave them.
void SegmentRepair::mark_dirty(LogParts& log) {
    const std::int64_t first_dirty =
        std::max(damaged().facts.base_offset, log.segments().start_offset());
    if (!log.segments().cleaned_to()) {
        return;
    }
    log.segments().set_cleaned_to(std::min(*log.segments().cleaned_to(), first_dirty));
    if (log.context().save_recovery_points) {
        x_awaits_checkpoints = true;
        log.context().save_recovery_points([weak = weak_from_this()] {
            if (const auto self = weak.lock()) {
                self->x_awaits_checkpoints = false;
            }
        });
    }
}

Status SegmentRepair::rebuilt(LogParts& log) {
    if (x_awaits_checkpoints) {  // a log directory that fails meanwhile never answers
        log.loop().run_after(kCheckpointPoll, [self = shared_from_this()] {
            self->go_on(true, nullptr, &SegmentRepair::rebuilt);
        });
        return {};
    }
    if (!x_cut && can_reopen(log)) {
        plan_final_cut(log, &SegmentRepair::rebuilt);
        return {};
    }
    if (!x_rebuild->catch_up(log)) {
        run([this] { return x_rebuild->advance(); }, &SegmentRepair::rebuilt);
        return {};
    }
    if (is_cut()) {
        plan_final_cut(log, &SegmentRepair::install);
        return {};
    }
    if (!can_reopen(log)) {
        x_cut.reset();
    }
    return install(log);
}

// If nothing was appended since the repair closed the active segment, a cut at its end makes it the
// active one again. The replica then has the same segments as before, and as the other replicas.
bool SegmentRepair::can_reopen(const LogParts& log) const {
    return log.roller().was_closed_for_repair(damaged().facts.base_offset) && !x_pending_cut &&
           !log.truncations().is_running() &&
           x_rewrite->end_offset() == log.segments().end_offset();
}

// The new segment ends at the cut, so both must take effect in one turn.
void SegmentRepair::plan_final_cut(LogParts& log, Next next) {
    const auto plan = [self = shared_from_this()](LogView& view) {
        SegmentSet& copies = view.segments();
        const std::shared_ptr<Segment> damaged = copies.all().rbegin()->second;
        std::shared_ptr<Segment> repaired = self->x_rewrite->copy_for_view();
        repaired->txn_index() = damaged->txn_index();
        copies.put(std::move(repaired));
        copies.set_end(self->x_rewrite->end_offset());
        // Later snapshots may have been built across the damage, and the rebuild removes them.
        const Status planned = plan_truncation(view, copies.end_offset(), damaged->base_offset(),
                                               self->x_cut.emplace());
        copies.put(damaged);  // the log must not take over what was found in the new files
        return planned;
    };
    look_up(log, {.last_offset = damaged().facts.base_offset, .with_aborted = true}, plan,
            [self = shared_from_this(), next](const Status& status) {
                self->go_on(status ? Result<bool>(true) : fail(status.error()), nullptr, next);
            });
}

Status SegmentRepair::install(LogParts& log) {
    TRY(log.life().offline_on_error(install_files(log)));
    end({});
    return {};
}

Status SegmentRepair::install_files(LogParts& log) {
    const std::int64_t base_offset = damaged().facts.base_offset;
    bool has_new_epochs = false;
    for (const EpochStart& start : x_rewrite->walk().found_epochs()) {
        has_new_epochs |= log.epochs().amend(start);
    }
    if (has_new_epochs) {
        (void)log.epochs().truncate_start(log.segments().start_offset());
        // The queue stores them before the rename. A sync that is running may write the old ones,
        // and uses the usual temporary name.
        const std::string name = fmt::format("{}.repaired", kLeaderEpochFile);
        TRY(log.queue()->adopt(name, 0)->replace(as_bytes(encode_leader_epochs(log.epochs()))));
        TRY(log.queue()->rename(name, std::string(kLeaderEpochFile)));
        log.durability().save_epochs();
    }
    TRY(x_rebuild->install(log));
    TRY(x_rewrite->install(log));
    if (!x_cut) {
        return {};
    }
    if (x_cut->active && x_cut->active->base_offset() == base_offset) {
        x_cut->active->txn_index() = log.segments().at(base_offset).txn_index();
        x_cut->producers = log.producers().state();
    }
    // A leader may have begun its epoch at the log end, and only an ordered truncation ends that.
    const auto begun =
        x_pending_cut ? std::nullopt : log.epochs().start_after(log.segments().end_offset() - 1);
    TRY(apply_truncation(log, std::move(*x_cut)));
    if (begun) {
        log.epochs().assign(begun->epoch, begun->start_offset);
    }
    return {};
}

// Large files take a while to go, so the lane closes the old ones or removes the unfinished ones.
void SegmentRepair::end(const Status& status) {
    x_disk.submit(
        x_job.lane,
        [self = shared_from_this(), status] {
            if (status) {  // a repair is reported when its files have their names
                (void)self->damaged().file->queue().drain();
            }
            if (self->x_rewrite) {
                self->x_rewrite->discard();
            }
            self->x_rebuild.reset();
            self->x_rewrite.reset();
            self->x_survey.reset();
            self->x_sources.clear();
        },
        [self = shared_from_this(), status] {
            self->x_claim.reset();
            if (const auto log = self->x_log.lock()) {
                log->durability().tell_soon();  // the last stable offset may have moved
            }
            self->x_job.then(status);
        });
}

}  // namespace millrace::broker::log
