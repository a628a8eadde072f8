#include "tests/sim/link/site_clients.h"

#include "lib/kafka/groups.h"
#include "tests/sim/link/client_bases.h"

namespace millrace::sim::link {

namespace {

using kafka::ErrorCode;

class IdempotentWriter : public SiteWriter {
 public:
    using SiteWriter::SiteWriter;

    Status start() override {
        if (x_workload.foreign_ids.empty()) {
            ask_for_id([this] { plan(); });
        } else {
            take_id(x_workload.foreign_ids.back(), 0);
            x_workload.foreign_ids.pop_back();
            plan();
        }
        return {};
    }

 private:
    void plan() {
        when_writing(x_workload.is_mirror ? 800 : 250, [this] {
            const auto& topics = x_workload.partition_counts;
            const auto topic =
                std::next(topics.begin(), x_random.between(0, std::ssize(topics) - 1));
            const Place place = draw_partition(topic->first);
            build(place, draw_entries(place), nullptr);
            send(true);
        });
    }

    // A batch that no broker can have stored is given up, so that other partitions are tried too.
    void send(bool is_first_attempt) {
        produce(std::nullopt, [this, is_first_attempt](ErrorCode error) {
            if (error == ErrorCode::none ||
                (error == ErrorCode::policy_violation && is_first_attempt)) {
                plan();
            } else {
                after_up_to(x_workload.is_mirror ? 800 : 250, [this] { send(false); });
            }
        });
    }
};

class TransactionalWriter : public TransactionalClient {
 public:
    using TransactionalClient::TransactionalClient;

 private:
    void begin() override {
        const Place place = draw_partition(x_random.chance(0.6) ? kLedger : kTable);
        add(place, [this, place] { write(place, draw_entries(place), [this] { written(); }); });
    }

    void written() {
        if (x_random.chance(0.5)) {
            begin();
        } else {
            after_up_to(x_random.chance(0.1) ? 3'000 : 500, [this] { finish(); });
        }
    }

    void finish() {
        if (!x_workload.is_writing && x_workload.abandons_transaction) {
            x_workload.busy.erase(x_name);
            // A clock that has jumped back would postpone the time-out by up to an hour.
            x_loop.run_after(12s, [this] { initialize(); });
            return;
        }
        end(x_random.chance(0.7));
    }
};

class OffsetCommitter : public SiteClient {
 public:
    using SiteClient::SiteClient;

    Status start() override {
        plan();
        return {};
    }

 private:
    void plan() {
        when_writing(600, [this] {
            const auto& ends = x_workload.latest_ends;
            if (ends.empty() || x_workload.is_mirror) {
                plan();
                return;
            }
            const auto chosen = std::next(ends.begin(), x_random.between(0, std::ssize(ends) - 1));
            commit(chosen->first, chosen->second);
        });
    }

    void commit(const Place& place, std::int64_t offset) {
        kafka::OffsetCommitRequest request{.group_id = x_site.group()};
        request.topics.push_back(
            {.name = place.topic,
             .partitions = {{.partition_index = place.partition, .committed_offset = offset}}});
        const bool is_new = x_workload.offsets[place].unanswered.insert(offset).second;
        ask<kafka::OffsetCommitRequest>(
            kafka::CoordinatorOf{kafka::CoordinatorType::group, x_site.group()}, std::move(request),
            8, [this, place, offset, is_new](ErrorCode error, const kafka::OffsetCommitResponse&) {
                if (error == ErrorCode::none) {
                    CommittedOffsets& offsets = x_workload.offsets[place];
                    offsets.acknowledged = offset;
                    if (is_new) {
                        offsets.unanswered.erase(offset);
                    }
                    ++x_workload.commits;
                }
                plan();
            });
    }
};

}  // namespace

MakeProgram idempotent_writer(World& world, Site& site, const std::string& name) {
    return site_client<IdempotentWriter>(world, site, name);
}

MakeProgram transactional_writer(World& world, Site& site, const std::string& name) {
    return site_client<TransactionalWriter>(world, site, name);
}

MakeProgram offset_committer(World& world, Site& site, const std::string& name) {
    return site_client<OffsetCommitter>(world, site, name);
}

}  // namespace millrace::sim::link
