#include "console/sampler.h"

#include <fmt/format.h>

#include "console/group_probe.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

// After the metadata has come, a sample waits this long for slow brokers.
constexpr Duration kProbeWait = 600ms;
constexpr Duration kHangTime = 3s;
// Only the brokers of a KRaft cluster offer this API.
constexpr kafka::ApiKey kUnregisterBroker{64};

}  // namespace

void Sampler::with_state(const CallPtr& call, std::function<void(const ClusterState&)> then) {
    x_used_at = x_loop.now();
    x_waiting.emplace_back([this, call, then = std::move(then)] {
        if (x_trouble) {
            return call->fail(x_trouble);
        }
        mark_slow();
        if (x_state.is_slow) {
            call->warn("The cluster is slow to answer, so these figures may be out of date.");
        }
        then(x_state);
    });
    if (x_finished >= x_wanted) {
        std::exchange(x_waiting, {}).front()();
    } else if (!x_sampling_since) {
        sample();
    }
}

void Sampler::invalidate() {
    x_wanted = x_started + 1;
}

void Sampler::invalidate(const std::string& topic) {
    if (const auto found = x_state.topics.find(topic); found != x_state.topics.end()) {
        found->second.settings_read_at.reset();
    }
    invalidate();
}

// Larger clusters are sampled less often, so that the console remains a light client.
Duration Sampler::interval() const {
    return 1s + x_state.totals().partitions * 100us + std::ssize(x_state.groups) * 500us;
}

void Sampler::sample() {
    x_loop.cancel(x_timer);
    if (x_loop.now() - x_used_at > kIdleTime) {
        x_state = {};
        return invalidate();
    }
    ++x_started;
    x_sampling_since = x_loop.now();
    x_awaits_metadata = true;
    x_also_asked.clear();
    ask_metadata(kafka::AnyBroker{});
}

// The broker that is asked may hang, so after a while another one is asked too. The first answer counts.
void Sampler::ask_metadata(const kafka::Target& target) {
    const bool is_first = std::holds_alternative<kafka::AnyBroker>(target);
    x_link.ask(target, kafka::metadata_request(std::nullopt), kafka::kWithoutCreation,
               [this, is_first, number = x_started](const kafka::MetadataResponse* metadata,
                                                    const Trouble& trouble) {
                   if (number == x_started && x_awaits_metadata && (is_first || !trouble)) {
                       x_awaits_metadata = false;
                       x_loop.cancel(x_timer);
                       take_metadata(metadata, trouble);
                   }
               });
    x_timer = x_loop.run_after(interval(), x_life.guard([this] {
        for (const auto& [id, broker] : x_state.brokers) {
            if (broker.is_live && !x_probing_since.contains(id) && x_also_asked.insert(id).second) {
                return ask_metadata(kafka::BrokerId(id));
            }
        }
    }));
}

void Sampler::take_metadata(const kafka::MetadataResponse* metadata, const Trouble& trouble) {
    x_trouble = trouble;
    if (metadata != nullptr && metadata->brokers.empty()) {
        x_trouble = {
            Trouble::unreachable,
            fmt::format(
                "Kafka at {} knows no brokers. It may be starting, or no broker advertises this listener.",
                x_link.bootstrap())};
    }
    if (x_trouble) {
        return finish_sample(x_started);
    }
    x_state.take(*metadata);
    runtime::CountDown open;
    if (x_state.controller >= 0 && !std::exchange(x_is_listing_moves, true)) {
        list_moves(open.add());
    }
    if (x_state.controller >= 0 && x_state.links.is_due(x_loop.now()) &&
        !std::exchange(x_is_describing_links, true)) {
        describe_links(open.add());
    }
    if (x_state.controller >= 0 && x_state.backup.is_due(x_loop.now()) &&
        !std::exchange(x_is_describing_backup, true)) {
        describe_backup(open.add());
    }
    for (const auto& [id, broker] : x_state.brokers) {
        if (broker.is_live && x_probing_since.emplace(id, x_loop.now()).second) {
            probe(id, open.add());
        }
        if (broker.is_live) {
            x_settings.probe(id, x_loop.now(), open.add());
        }
    }
    const auto finish = [this, number = x_started] { finish_sample(number); };
    x_timer = x_loop.run_after(x_patience.value_or(kProbeWait), x_life.guard(finish));
    std::move(open).wait([this, finish, number = x_started] {
        x_completed = number;
        finish();
    });
}

void Sampler::finish_sample(std::uint64_t number) {
    if (number <= x_finished) {
        return;
    }
    x_finished = number;
    x_sampling_since.reset();
    for (const auto& [id, broker] : x_state.brokers) {
        x_state.is_kraft |= broker.is_live && x_link.offers(id, kUnregisterBroker, 0);
    }
    const Duration pause = interval();
    const Instant stale = x_loop.now() - 3 * pause - x_patience.value_or(0s);
    x_state.expire(stale);
    x_state.links.expire(stale);
    x_state.backup.expire(stale);
    x_state.record(x_loop.wall_now(), !x_trouble);
    x_loop.cancel(x_timer);
    if (x_finished < x_wanted) {
        return sample();
    }
    if (!x_patience) {
        x_timer = x_loop.run_after(pause, x_life.guard([this] { sample(); }));
    }
    for (const auto& waiting : std::exchange(x_waiting, {})) {
        waiting();
    }
}

void Sampler::list_moves(const std::function<void()>& done) {
    x_link.ask(admin::list_reassignments().to(kafka::BrokerId(x_state.controller)),
               [this, done](const admin::Reassignments* response, const Trouble& trouble) {
                   x_is_listing_moves = false;
                   // A controller that has just stopped is reported as a broker that is down.
                   x_state.moves_trouble =
                       trouble.kind == Trouble::unreachable ? Trouble{} : trouble;
                   x_state.knows_moves = false;
                   if (response != nullptr) {
                       x_state.take(*response);
                   }
                   done();
               });
}

void Sampler::describe_links(const std::function<void()>& done) {
    x_link.describe_links([this, done](std::vector<ClusterLink> links, const Trouble& trouble) {
        x_is_describing_links = false;
        if (trouble) {
            x_state.links.take(trouble, x_loop.now());
        } else {
            x_state.links.take(std::move(links), x_loop.now());
        }
        done();
    });
}

void Sampler::describe_backup(const std::function<void()>& done) {
    x_link.ask(
        admin::describe_backup(), [this, done](const auto* described, const Trouble& trouble) {
            x_is_describing_backup = false;
            if (trouble) {
                x_state.backup.take(needing("Describe on the cluster", trouble), x_loop.now());
            } else {
                x_state.backup.take(*described, x_loop.now(), x_loop.wall_now());
            }
            done();
        });
}

void Sampler::list_offsets(std::int32_t broker, OffsetKind kind,
                           const std::function<void()>& done) {
    const admin::OffsetQuery query{.timestamp = kind == OffsetKind::start
                                                    ? admin::kEarliestTimestamp
                                                    : admin::kLatestTimestamp,
                                   .is_committed = kind == OffsetKind::stable};
    admin::Partitions led;
    for (const auto& [name, topic] : x_state.topics) {
        std::int32_t number = 0;
        for (const Partition& partition : topic.partitions) {
            if (partition.leader == broker) {
                led.push_back({name, kafka::PartitionId(number)});
            }
            ++number;
        }
    }
    x_link.ask(admin::list_offsets(kafka::BrokerId(broker), std::move(led), query),
               [=, this, asked_at = x_loop.now()](const admin::FoundOffsets* response,
                                                  const Trouble& trouble) {
                   x_state.brokers[broker].offsets_trouble = trouble;
                   if (response != nullptr) {
                       x_state.take_offsets(*response, kind, asked_at);
                   } else {
                       x_state.forget_offsets(broker);
                   }
                   done();
               });
}

void Sampler::probe(std::int32_t broker, const std::function<void()>& done) {
    runtime::CountDown open;
    for (const OffsetKind kind : {OffsetKind::start, OffsetKind::stable, OffsetKind::end}) {
        list_offsets(broker, kind, open.add());
    }
    x_link.ask(admin::describe_log_dirs(kafka::BrokerId(broker), {}, true),
               [this, broker, counted = open.add()](const admin::LogDirectories* response,
                                                    const Trouble& trouble) {
                   x_state.brokers[broker].sizes_trouble =
                       needing("Describe on the cluster", trouble);
                   if (response != nullptr) {
                       x_state.take(broker, *response, x_loop.now());
                   } else if (x_state.brokers[broker].is_live) {
                       x_state.forget_sizes(broker);
                   }
                   counted();
               });
    if (!x_patience) {  // only the pages show the load
        x_link.ask(admin::describe_load(kafka::BrokerId(broker)),
                   [this, broker, counted = open.add()](const auto* load, const Trouble&) {
                       x_state.brokers[broker].load = load != nullptr ? *load : kafka::BrokerLoad();
                       counted();
                   });
    }
    probe_groups(x_loop, x_link, x_state, broker, open.add());
    std::move(open).wait([this, broker, done] {
        x_probing_since.erase(broker);
        done();
    });
}

void Sampler::mark_slow() {
    const Instant limit = x_loop.now() - x_patience.value_or(kHangTime);
    x_state.is_slow = x_sampling_since && *x_sampling_since < limit;
    for (auto& [id, broker] : x_state.brokers) {
        const auto since = x_probing_since.find(id);
        broker.is_slow = since != x_probing_since.end() && since->second <= limit;
    }
}

}  // namespace millrace::console
