#include "broker/load/load_table.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "lib/kafka/log_dirs.h"

namespace millrace::broker::load {

void WindowSum::end_step(std::size_t step) {
    const auto amount = static_cast<float>(std::exchange(x_open, 0));
    x_steps.at(step % x_steps.size()) = amount;
    x_slots.at(step / kStepsPerSlot % kSlots) += amount;
    if ((step + 1) % kStepsPerSlot == 0) {
        x_slots.at((step + 1) / kStepsPerSlot % kSlots) = 0;
    }
}

double WindowSum::whole() const {
    return std::accumulate(x_slots.begin(), x_slots.end(), x_open);
}

double WindowSum::recent() const {
    return std::accumulate(x_steps.begin(), x_steps.end(), x_open);
}

Duration LoadTable::step_length() const {
    return x_window / std::int64_t{WindowSum::kSlots * WindowSum::kStepsPerSlot};
}

void LoadTable::advance(Instant now, Duration busy) {
    const double seconds = std::chrono::duration<double>(now - std::exchange(x_now, now)).count();
    x_seconds.add(seconds);
    x_steady_seconds.add(seconds);
    x_busy_seconds.add(
        std::chrono::duration<double>(busy - std::exchange(x_busy_total, busy)).count());
    for (auto& [id, entry] : x_entries) {
        if (entry.replica != nullptr) {
            entry.replica->hand_in();
        }
        const bool is_moving = entry.replica != nullptr && entry.replica->x_is_moving;
        if (std::exchange(entry.has_moved, is_moving)) {
            entry.moved_at = now;
            x_is_disturbed = true;
        } else if (entry.moved_at && now - *entry.moved_at >= x_window) {
            entry.moved_at.reset();
        }
    }
    if (std::exchange(x_is_disturbed, false)) {
        x_steady_since = now;
        x_steady_seconds = x_busy_seconds = {};
    }
}

void LoadTable::end_step(Instant now, Duration busy) {
    advance(now, busy);
    for (WindowSum* sum : {&x_seconds, &x_steady_seconds, &x_busy_seconds}) {
        sum->end_step(x_step);
    }
    for (auto at = x_entries.begin(); at != x_entries.end();) {
        Entry& entry = at->second;
        for (WindowSum* sum :
             {&entry.bytes_in, &entry.bytes_out, &entry.follower_bytes_out, &entry.requests}) {
            sum->end_step(x_step);
        }
        const bool is_idle = entry.requests.whole() == 0 && !entry.moved_at;
        if (is_idle && entry.replica != nullptr) {
            entry.replica->x_entry = nullptr;
        }
        at = is_idle ? x_entries.erase(at) : std::next(at);
    }
    ++x_step;
}

kafka::BrokerLoad LoadTable::report(Instant now, Duration busy) {
    advance(now, busy);
    const auto since = [&](Instant then) { return to_millis(std::min(now - then, x_window)); };
    kafka::BrokerLoad load{.window_ms = to_millis(x_window),
                           .covered_ms = since(x_started_at),
                           .steady_ms = since(x_steady_since)};
    if (now - x_steady_since >= step_length()) {
        // A turn counts when it ends, so it may have begun before the window.
        load.busy = std::min(x_busy_seconds.whole() / x_steady_seconds.whole(), 1.0);
        load.recent_busy = std::min(x_busy_seconds.recent() / x_steady_seconds.recent(), 1.0);
    }
    const auto rates = [&](const Entry& entry, auto sum) -> kafka::LoadRates {
        constexpr double kSecondsMin = 0.001;
        const double seconds = std::max((x_seconds.*sum)(), kSecondsMin);
        return {(entry.bytes_in.*sum)() / seconds, (entry.bytes_out.*sum)() / seconds,
                (entry.follower_bytes_out.*sum)() / seconds, (entry.requests.*sum)() / seconds};
    };
    for (const auto& [id, entry] : x_entries) {
        load.replicas.push_back(
            {id.topic, id.partition.value(), since(entry.moved_at.value_or(x_started_at)),
             rates(entry, &WindowSum::whole), rates(entry, &WindowSum::recent)});
    }
    return load;
}

ReplicaLoad::~ReplicaLoad() {
    if (x_entry == nullptr) {
        return;
    }
    hand_in();
    auto& [id, own] = *x_entry;
    own.replica = nullptr;
    // A later topic of the same name must not inherit the load of a deleted one.
    if (!own.has_moved && !own.moved_at) {
        x_table.x_entries.erase(x_table.x_entries.find(id));
    }
}

LoadTable::Entry& ReplicaLoad::entry(const kafka::TopicPartition& id) {
    if (x_entry == nullptr) {
        x_entry = &*x_table.x_entries.try_emplace(id).first;
        x_entry->second.replica = this;
    }
    return x_entry->second;
}

void ReplicaLoad::hand_in() {
    LoadTable::Entry& own = x_entry->second;
    own.requests.add(std::exchange(x_requests, 0));
    own.bytes_in.add(std::exchange(x_bytes_in, 0));
    own.bytes_out.add(std::exchange(x_bytes_out, 0));
    own.follower_bytes_out.add(std::exchange(x_follower_bytes_out, 0));
}

void ReplicaLoad::count_append(const kafka::TopicPartition& id, std::uint64_t bytes) {
    entry(id);
    x_bytes_in += static_cast<double>(bytes);
    x_requests += 1;
}

void ReplicaLoad::count_read(const kafka::TopicPartition& id, std::uint64_t bytes, bool leads) {
    if (bytes > 0) {
        entry(id);
        (leads ? x_bytes_out : x_follower_bytes_out) += static_cast<double>(bytes);
        x_requests += 1;
    }
}

void ReplicaLoad::note_role(const kafka::TopicPartition& id, bool leads, bool is_moving) {
    const bool is_election = std::exchange(x_leads, leads).value_or(leads) != leads;
    x_table.x_is_disturbed |= is_election && x_entry != nullptr;
    x_is_moving = is_moving;
    if (is_moving) {
        entry(id).has_moved = true;
    }
}

}  // namespace millrace::broker::load
