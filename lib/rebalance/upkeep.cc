#include "lib/rebalance/upkeep.h"

#include <fmt/format.h>

#include <cmath>
#include <tuple>

#include "lib/rebalance/room.h"

namespace millrace::rebalance {
namespace {

// Adds and takes away the replicas of one topic, and keeps count of what each broker has.
class Replication {
 public:
    Replication(const Snapshot& snapshot, const std::string& topic, const BrokerIds& avoided)
        : x_snapshot(snapshot), x_avoided(avoided) {
        for (const auto& [name, partition] : snapshot.partitions) {
            for (const std::int32_t id : partition.replicas) {
                ++x_loads[id].replicas;
                x_loads[id].of_topic += name.topic == topic ? 1 : 0;
            }
        }
        for (const auto& [id, broker] : snapshot.brokers) {
            x_loads[id].room = Room(broker.spaces);
        }
    }

    // Errors: conflict, with the reason why the partition has to stay as it is.
    Result<BrokerIds> resize(const Partition& partition, std::size_t factor) {
        if (partition.leader < 0) {
            return fail(Errc::conflict, "it has no leader");
        }
        BrokerIds replicas = partition.replicas;
        while (replicas.size() > factor) {
            take_away(partition, replicas);
        }
        for (const std::int32_t id : replicas) {
            if (!x_snapshot.brokers.contains(id)) {
                return fail(Errc::conflict, fmt::format("its replica on broker {} is offline", id));
            }
        }
        while (replicas.size() < factor) {
            if (!add(partition, replicas)) {
                return fail(Errc::conflict,
                            fmt::format("only {} brokers can take a replica", replicas.size()));
            }
        }
        return replicas;
    }

 private:
    struct Load {
        std::int64_t of_topic = 0;
        std::int64_t replicas = 0;
        Room room;
    };

    // How many of the other replicas are in the broker's rack.
    std::ptrdiff_t rack_mates(const BrokerIds& replicas, std::int32_t id) const {
        const auto rack_of = [this](std::int32_t of) {
            const auto found = x_snapshot.brokers.find(of);
            return found == x_snapshot.brokers.end() ? "" : found->second.rack;
        };
        return std::ranges::count_if(replicas, [&](std::int32_t other) {
            return other != id && !rack_of(id).empty() && rack_of(other) == rack_of(id);
        });
    }

    void count(std::int32_t id, std::int64_t change) {
        x_loads[id].of_topic += change;
        x_loads[id].replicas += change;
    }

    void take_away(const Partition& partition, BrokerIds& replicas) {
        const std::int32_t worst = std::ranges::max(replicas, {}, [&](std::int32_t id) {
            return std::tuple(!contains(partition.isr, id), contains(x_avoided, id),
                              id != replicas.front(), rack_mates(replicas, id),
                              x_loads[id].of_topic, x_loads[id].replicas);
        });
        std::erase(replicas, worst);
        count(worst, -1);
    }

    bool add(const Partition& partition, BrokerIds& replicas) {
        const auto bytes = static_cast<double>(partition.bytes);
        BrokerIds candidates;
        for (const auto& [id, broker] : x_snapshot.brokers) {
            if (!contains(replicas, id) && !contains(x_avoided, id) &&
                x_loads[id].room.fits(bytes)) {
                candidates.push_back(id);
            }
        }
        if (candidates.empty()) {
            return false;
        }
        const std::int32_t best = std::ranges::min(candidates, {}, [&](std::int32_t id) {
            return std::tuple(rack_mates(replicas, id), x_loads[id].of_topic, x_loads[id].replicas);
        });
        replicas.push_back(best);
        count(best, 1);
        x_loads[best].room.take(bytes);
        return true;
    }

    const Snapshot& x_snapshot;
    const BrokerIds& x_avoided;
    std::map<std::int32_t, Load> x_loads;
};

// The directories that stay and work, by path: the bytes that each may still get.
std::map<std::string, double> rooms_of(const Directories& directories,
                                       const std::set<std::string>& named) {
    std::map<std::string, double> rooms;
    for (const auto& [path, directory] : directories) {
        if (!named.contains(path) && !directory.is_offline) {
            rooms[path] = room_in(directory);
        }
    }
    return rooms;
}

// A log directory with what a plan has given it so far.
struct Disk {
    const std::string* path = nullptr;
    const Directory* present = nullptr;
    double bytes = 0;
    double share = 0;  // the bytes that it would have if all were equally full
    double room = 0;
    double freed = 0;  // no arrival may count on it, because the moves run at the same time

    double excess() const { return bytes - share; }
};

// The directories of a broker that work. Where one does not tell its free space, all count as equally large.
std::vector<Disk> disks_of(const Directories& directories) {
    std::vector<Disk> disks;
    double bytes = 0;
    bool has_sizes = true;
    for (const auto& [path, directory] : directories) {
        if (directory.is_offline) {
            continue;
        }
        Disk& disk = disks.emplace_back(&path, &directory, 0, 0, room_in(directory));
        for (const auto& [name, size] : directory.logs) {
            disk.bytes += static_cast<double>(size);
        }
        bytes += disk.bytes;
        has_sizes = has_sizes && directory.space;
    }
    double capacity = 0;
    for (Disk& disk : disks) {
        disk.share = 1 + (has_sizes ? disk.present->space->capacity() : 0);
        capacity += disk.share;
    }
    for (Disk& disk : disks) {
        disk.share *= bytes / capacity;
    }
    return disks;
}

// Moves the largest logs first, which takes the fewest moves.
void even_out(std::int32_t broker, std::vector<Disk>& disks, const Restrictions& restrictions,
              double& budget, Plan& plan) {
    std::vector<std::tuple<std::int64_t, kafka::TopicPartition, Disk*>> logs;
    for (Disk& disk : disks) {
        for (const auto& [name, size] : disk.present->logs) {
            if (size > 0 && !restrictions.excludes(name.topic)) {
                logs.emplace_back(size, name, &disk);
            }
        }
    }
    std::ranges::sort(logs, std::greater());
    const auto is_uneven = [](const Disk& disk) {
        return std::abs(disk.excess()) > std::max(kDiskSlackBytes, kDiskTolerance * disk.share);
    };
    for (const auto& [size, name, from] : logs) {
        Disk& to = *std::ranges::min_element(disks, {}, &Disk::excess);
        const auto bytes = static_cast<double>(size);
        // A log nearly as large as the difference would only turn it round.
        if (from->excess() > 0 &&
            (from->room + from->freed < 0 || is_uneven(*from) || is_uneven(to)) &&
            3 * bytes <= 2 * (from->excess() - to.excess()) && bytes <= std::min(to.room, budget)) {
            from->bytes -= bytes;
            from->freed += bytes;
            to.bytes += bytes;
            to.room -= bytes;
            budget -= bytes;
            plan.moves.push_back({name, {broker}, {broker}, *to.path});
        }
    }
}

std::string spread_of(const std::map<std::int32_t, std::vector<Disk>>& brokers) {
    std::set<std::int64_t> sizes;
    for (const auto& [id, disks] : brokers) {
        for (const Disk& disk : disks) {
            sizes.insert(std::llround(disk.bytes));
        }
    }
    return sizes.empty() ? "no log directories"
                         : fmt::format("log directories {} to {}", bytes_text(*sizes.begin()),
                                       bytes_text(*sizes.rbegin()));
}

}  // namespace

Result<Plan> plan_replicas(const Snapshot& snapshot, const std::string& topic, std::size_t factor,
                           const BrokerIds& avoided) {
    Replication replication(snapshot, topic, avoided);
    Plan plan;
    bool exists = false;
    for (const auto& [name, partition] : snapshot.partitions) {
        if (name.topic != topic) {
            continue;
        }
        exists = true;
        if (partition.is_reassigning) {
            return fail(Errc::busy, name.to_string() + " is being reassigned");
        }
        if (partition.replicas.size() == factor) {
            continue;
        }
        if (Result<BrokerIds> to = replication.resize(partition, factor)) {
            plan.moves.push_back({name, partition.replicas, std::move(*to)});
        } else {
            plan.blocked.push_back(fmt::format("{}: {}", name.to_string(), to.error().message));
        }
    }
    if (!exists) {
        return fail(Errc::not_found, "there is no topic " + topic);
    }
    return plan;
}

Elections elect_preferred(const Snapshot& snapshot) {
    Elections elections;
    for (const auto& [name, partition] : snapshot.partitions) {
        if (partition.is_reassigning || partition.replicas.empty()) {
            continue;
        }
        const std::int32_t preferred = partition.replicas.front();
        if (partition.leader == preferred || !snapshot.brokers.contains(preferred)) {
            continue;
        }
        if (contains(partition.isr, preferred) && elections.changes.elect.size() < kBatchMax) {
            elections.changes.elect.push_back(name);
        } else {
            ++elections.left;
        }
    }
    return elections;
}

Result<Plan> plan_directories(const Snapshot& snapshot, const Restrictions& restrictions) {
    std::map<std::int32_t, std::vector<Disk>> brokers;
    for (const auto& [id, broker] : snapshot.brokers) {
        for (const auto& [path, directory] : broker.directories) {
            if (!directory.arriving.empty()) {
                return fail(Errc::busy, fmt::format("broker {} is moving {} to {}", id,
                                                    directory.arriving.begin()->to_string(), path));
            }
        }
        brokers[id] = disks_of(broker.directories);
    }
    Plan plan{.before = spread_of(brokers)};
    double budget = static_cast<double>(restrictions.bytes_max.value_or(INT64_MAX));
    for (auto& [id, disks] : brokers) {
        even_out(id, disks, restrictions, budget, plan);
    }
    std::ranges::sort(plan.moves, {},
                      [](const Move& move) { return std::tie(move.partition, move.to); });
    plan.after = spread_of(brokers);
    return plan;
}

DirectoryStep empty_directories(const Directories& directories, const std::set<std::string>& named,
                                std::size_t moves_max) {
    std::map<std::string, double> rooms = rooms_of(directories, named);
    std::map<kafka::TopicPartition, std::int64_t> waiting;
    for (const auto& [path, directory] : directories) {
        if (named.contains(path)) {
            waiting.insert(directory.logs.begin(), directory.logs.end());
        }
    }
    std::size_t under_way = 0;
    for (auto& [path, room] : rooms) {
        for (const kafka::TopicPartition& name : directories.at(path).arriving) {
            if (const auto moving = waiting.extract(name)) {
                room -= static_cast<double>(moving.mapped());
                ++under_way;
            }
        }
    }
    DirectoryStep step;
    for (const auto& [name, bytes] : waiting) {
        const auto most =
            std::ranges::max_element(rooms, {}, [](const auto& entry) { return entry.second; });
        if (most == rooms.end() || most->second < static_cast<double>(bytes)) {
            step.problem = fmt::format("no other volume has room for {} ({})", name.to_string(),
                                       bytes_text(bytes));
        } else if (under_way + step.moves.size() < moves_max) {
            most->second -= static_cast<double>(bytes);
            step.moves[name] = most->first;
        }
    }
    return step;
}

}  // namespace millrace::rebalance
