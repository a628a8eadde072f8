#include "tests/sim/accidents/accidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "broker/server/memory_files.h"
#include "broker/server/node.h"
#include "tests/sim/accidents/spare_copies.h"
#include "tests/sim/scenarios/variants.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

// On a small volume, the broker's reserve and spare file cost little memory.
constexpr std::uint64_t kVolumeBytes = 4 << 20;
// A broker recognizes a snapshot of its volume once the coordinators know that a later round of its
// history is stored, which is certain at the third. Before that, a snapshot equals the disk of a
// broker that has crashed a moment earlier, so the volume is restored file by file instead.
constexpr int kRoundsToRecognize = 3;
constexpr int kAttemptsMax = 20;  // of an accident that is not possible yet

// The directory of a partition on the victim's disk.
struct ReplicaFiles {
    std::string path;
    std::string name;
    // Paths without ".log", in the order of the log. Only those that the victim can lose now.
    std::vector<std::string> segments = {};
    bool is_spare = false;  // it can lose all of them
};

class ClusterAccidents : public Accidents {
 public:
    explicit ClusterAccidents(World& world) : x_world(world), x_random(world.random()) {}

    void begins(const std::string& machine) override;
    void look(const std::string& machine, broker::server::Node& node) override;
    void set_victim(const std::string& machine) override { x_victim = machine; }
    void observe_losses(std::function<void(const std::string&)> observer) override {
        x_observer = std::move(observer);
    }
    bool has_harmed(const std::string& machine) const override {
        return x_has_harmed && machine == x_victim;
    }
    void plan(Duration from, Duration to) override;
    void end() override { ++x_schedule; }

    // Each accident returns what it has hit, or an empty text if it is not possible now.
    std::string remove_segments();
    std::string remove_file();
    std::string remove_directory();
    std::string restore_volume();
    std::string spoil_segment();
    std::string spoil_file();
    std::string fill_disk();
    std::string hang_disk();

    enum class Needs {
        nothing,  // it destroys no file, and hits any broker
        victim,   // which runs or is down
        copy,     // an earlier copy of the volume, and a victim that is down
    };
    struct Kind {
        std::string_view name;
        Needs needs;
        std::string (ClusterAccidents::*happen)();
    };

 private:
    void give_up_lost_tail(const broker::replica::Partition& leader);
    void copy_volume();
    void attempt(const Kind& kind, int tries);
    // Runs the action while the victim is down, and starts the victim afterwards.
    void interrupt(std::function<void()> action, double outage_chance);
    void take_down(const std::string& machine);
    void when_down(std::function<void()> action);
    void later(std::int64_t least_millis, std::int64_t most_millis, std::function<void()> then);

    // Whether the victim has something that such an accident may take now.
    bool can_lose(Needs needs);
    // Those that have records on another broker.
    std::vector<ReplicaFiles> replicas();
    ReplicaFiles inspect(const std::string& directory, const std::string& name);
    // A file without records, or an empty text.
    std::string draw_side_file();
    std::string spoil(const std::string& path);
    SimDisk& disk() { return x_world.disk(*x_victim); }
    // An empty value if there is no choice.
    template <class Values>
    Values::value_type any(const Values& values) {
        return values.empty()
                   ? typename Values::value_type{}
                   : *std::next(values.begin(), x_random.between(0, std::ssize(values) - 1));
    }

    World& x_world;
    Random& x_random;
    std::set<std::string> x_brokers;
    std::optional<std::string> x_victim;
    bool x_has_harmed = false;
    std::map<std::string, Instant> x_blocked_since;  // by the path of a partition
    SpareCopies x_spares;
    SimDisk::InodePtr x_copy;                        // of the victim's volume
    std::map<std::string, int> x_rounds_since_copy;  // by the file of each log directory
    std::function<void(const std::string&)> x_observer;
    std::uint64_t x_schedule = 0;  // what was planned in an earlier one is cancelled
};

using Needs = ClusterAccidents::Needs;

constexpr auto kAccidents = std::to_array<ClusterAccidents::Kind>({
    {"removed-segment", Needs::victim, &ClusterAccidents::remove_segments},
    {"removed-file", Needs::victim, &ClusterAccidents::remove_file},
    {"removed-directory", Needs::victim, &ClusterAccidents::remove_directory},
    {"old-volume", Needs::copy, &ClusterAccidents::restore_volume},
    {"unreadable-segment", Needs::victim, &ClusterAccidents::spoil_segment},
    {"unreadable-file", Needs::victim, &ClusterAccidents::spoil_file},
    {"full-disk", Needs::nothing, &ClusterAccidents::fill_disk},
    {"hanging-disk", Needs::nothing, &ClusterAccidents::hang_disk},
});

struct BucketKind {
    std::string_view name;
    Status (BucketAccidents::*happen)();
};

constexpr auto kBucketAccidents = std::to_array<BucketKind>({
    {"old-volumes", &BucketAccidents::restore_all_volumes},
    {"running-clone", &BucketAccidents::run_clone},
    {"vanished-objects", &BucketAccidents::remove_objects},
    {"changed-objects", &BucketAccidents::change_objects},
    {"wrong-year", &BucketAccidents::jump_clocks},
    {"mistyped-secret", &BucketAccidents::mistype_secret},
});

const ClusterAccidents::Kind& kind_named(const std::string& name) {
    return *std::ranges::find(kAccidents, name, &ClusterAccidents::Kind::name);
}

// The accidents of the world that are in this list.
template <class Kinds>
std::vector<std::string> chosen_among(const World& world, const Kinds& kinds) {
    std::vector<std::string> names = world.accidents();
    std::erase_if(names, [&](const std::string& name) {
        return std::ranges::count(kinds, name, &Kinds::value_type::name) == 0;
    });
    return names;
}

void ClusterAccidents::begins(const std::string& machine) {
    if (!has_disk_accidents(x_world) || !x_brokers.insert(machine).second) {
        return;
    }
    x_world.options_of(machine).accidents = this;
    x_world.disk(machine).set_capacity(kVolumeBytes);
    x_world.disk(machine).observe_removals([this, machine](const Removal& removal) {
        if (machine == x_victim && removal.new_path.ends_with(broker::server::kMemoryFile)) {
            ++x_rounds_since_copy[removal.new_path];
        }
    });
}

void ClusterAccidents::look(const std::string& machine, broker::server::Node& node) {
    if (x_brokers.empty() || node.replicas() == nullptr) {
        return;
    }
    for (const broker::replica::Partition* partition : node.replicas()->all()) {
        if (partition->leads()) {
            x_spares.look(*partition, x_victim.value_or(machine) == machine);
            if (has_harmed(machine)) {
                give_up_lost_tail(*partition);
            }
        }
    }
}

// The only in-sync replica may lose uncommitted records that no follower has. Followers cannot pass
// them, and only a person can give them up: by removing that replica, as the manual says.
void ClusterAccidents::give_up_lost_tail(const broker::replica::Partition& leader) {
    constexpr Duration kPatience = 20s;
    const std::string path = leader.log().directory();
    if (!x_spares.has_lost_tail(leader)) {
        x_blocked_since.erase(path);
    } else if (x_world.now() >
               x_blocked_since.try_emplace(path, x_world.now()).first->second + kPatience) {
        x_blocked_since.erase(path);
        x_world.events().after(0s, [this, path] {
            x_world.note(*x_victim, "gives-up", path);
            x_world.situations().count("lost-tail");
            x_world.crash(*x_victim, CrashKind::process);
            disk().erase(path);
            x_world.start(*x_victim);
        });
    }
}

void ClusterAccidents::plan(Duration from, Duration to) {
    if (!x_victim) {
        x_victim = any(x_brokers);
    }
    bool needs_copy = false;
    for (std::int64_t left = x_random.between(2, 4); left > 0; --left) {
        const Kind& kind = kind_named(any(chosen_among(x_world, kAccidents)));
        if (kind.needs == Needs::nothing || (!x_victim->empty() && x_brokers.size() > 1)) {
            needs_copy = needs_copy || kind.needs == Needs::copy;
            later(to_millis(from), to_millis(to), [this, &kind] { attempt(kind, kAttemptsMax); });
        }
    }
    if (needs_copy) {
        later(to_millis(from), to_millis(from + (to - from) / 4), [this] { copy_volume(); });
    }
}

void ClusterAccidents::copy_volume() {
    const auto copy = [this] {
        x_world.note(*x_victim, "snapshot", "");
        x_copy = disk().find("/data")->durable_copy();
        for (auto& [file, rounds] : x_rounds_since_copy) {
            rounds = 0;
        }
    };
    if (x_random.chance(0.2)) {
        interrupt(copy, 0);
    } else {
        copy();
    }
}

void ClusterAccidents::attempt(const Kind& kind, int tries) {
    const auto act = [this, &kind, tries] {
        const std::string hit = (this->*kind.happen)();
        if (hit.empty()) {
            if (tries > 1) {
                later(200, 1'500, [this, &kind, tries] { attempt(kind, tries - 1); });
            }
            return;
        }
        const bool is_loss = kind.needs != Needs::nothing;
        x_world.note(is_loss ? *x_victim : "world", "accident",
                     fmt::format("{} {}", kind.name, hit));
        x_world.situations().count(kind.name);
        x_has_harmed = x_has_harmed || is_loss;
        if (is_loss && x_observer) {
            x_observer(*x_victim);
        }
    };
    if (kind.needs != Needs::nothing && can_lose(kind.needs) &&
        (kind.needs == Needs::copy || x_random.chance(0.5))) {
        interrupt(act, kind.needs == Needs::copy ? 0.8 : 0.3);
    } else {
        act();
    }
}

// In an outage the whole cluster goes down. The victim then stops last and starts first, so it may be elected.
void ClusterAccidents::interrupt(std::function<void()> action, double outage_chance) {
    std::set<std::string> others =
        x_random.chance(outage_chance) ? x_brokers : std::set<std::string>();
    others.erase(*x_victim);
    for (const std::string& other : others) {
        take_down(other);
    }
    later(0, any(std::array{0, 500}), [this, others, action = std::move(action)] {
        take_down(*x_victim);
        when_down([this, others, action] {
            action();
            later(10, 900, [this] { x_world.start(*x_victim); });
            for (const std::string& other : others) {
                x_world.crash(other, CrashKind::process);
                later(3'000, 16'000, [this, other] { x_world.start(other); });
            }
        });
    });
}

void ClusterAccidents::take_down(const std::string& machine) {
    if (x_random.chance(0.5)) {
        x_world.stop(machine);
    } else {
        x_world.crash(machine, any(std::array{CrashKind::process, CrashKind::power}));
    }
}

void ClusterAccidents::when_down(std::function<void()> action) {
    if (x_world.is_stopping(*x_victim)) {
        later(100, 100, [this, action = std::move(action)] { when_down(action); });
        return;
    }
    x_world.crash(*x_victim, CrashKind::process);  // a paused broker has ignored the stop
    action();
}

void ClusterAccidents::later(std::int64_t least_millis, std::int64_t most_millis,
                             std::function<void()> then) {
    x_world.events().after(std::chrono::milliseconds(x_random.between(least_millis, most_millis)),
                           [this, schedule = x_schedule, then = std::move(then)] {
                               if (schedule == x_schedule) {
                                   then();
                               }
                           });
}

bool ClusterAccidents::can_lose(Needs needs) {
    return !replicas().empty() &&
           (needs != Needs::copy || (x_copy != nullptr && x_spares.covers_all()));
}

std::vector<ReplicaFiles> ClusterAccidents::replicas() {
    std::vector<ReplicaFiles> found;
    for (const std::string directory : {"/data/kafka", "/data/disk1/kafka", "/data/disk2/kafka"}) {
        if (const SimDisk::InodePtr inode = disk().find(directory)) {
            for (const auto& [name, entry] : inode->entries) {
                if (x_spares.spare_end(name) > 0) {
                    found.push_back(inspect(directory, name));
                }
            }
        }
    }
    return found;
}

ReplicaFiles ClusterAccidents::inspect(const std::string& directory, const std::string& name) {
    ReplicaFiles replica{directory + "/" + name, name};
    // A running broker may still commit what is in its last files, or write to a removed one.
    replica.is_spare =
        x_world.running(*x_victim) ? x_spares.will_cover(name) : x_spares.covers(name);
    for (const auto& [file, inode] : disk().find(replica.path)->entries) {
        if (file.ends_with(".log") &&
            (replica.is_spare || std::stoll(file) <= x_spares.spare_end(name))) {
            replica.segments.push_back(replica.path + "/" + file.substr(0, file.find('.')));
        }
    }
    if (!replica.is_spare && !replica.segments.empty()) {
        replica.segments.pop_back();
    }
    return replica;
}

std::string ClusterAccidents::draw_side_file() {
    const ReplicaFiles replica = any(replicas());
    if (replica.path.empty()) {
        return {};
    }
    const std::string directory =
        x_random.chance(0.6) ? replica.path : runtime::parent_of(replica.path);
    std::vector<std::string> paths;
    for (const auto& [name, inode] : disk().find(directory)->entries) {
        if (!inode->bytes.empty() && !name.contains(".log")) {
            paths.push_back(runtime::join_path(directory, name));
        }
    }
    return any(paths);
}

// One or several in a row, often the oldest, with or without their indexes.
std::string ClusterAccidents::remove_segments() {
    const ReplicaFiles replica = any(replicas());
    const std::size_t count = replica.segments.size();
    if (count == 0) {
        return {};
    }
    const std::size_t first = x_random.chance(0.4) ? 0 : x_random.below(count);
    const std::size_t last = x_random.chance(0.6) ? first : first + x_random.below(count - first);
    const bool has_indexes = x_random.chance(0.5);
    for (std::size_t i = first; i <= last; ++i) {
        disk().erase(replica.segments[i] + ".log");
        if (has_indexes) {
            for (const char* suffix : {".index", ".timeindex", ".txnindex", ".snapshot"}) {
                disk().erase(replica.segments[i] + suffix);
            }
        }
    }
    return fmt::format("{}.{} and the next {}", replica.segments[first], has_indexes ? "*" : "log",
                       last - first);
}

std::string ClusterAccidents::remove_file() {
    std::string path = draw_side_file();
    disk().erase(path);
    return path;
}

std::string ClusterAccidents::remove_directory() {
    const ReplicaFiles replica = any(replicas());
    if (!replica.is_spare) {
        return {};
    }
    disk().erase(replica.path);
    return replica.path;
}

std::string ClusterAccidents::restore_volume() {
    if (!can_lose(Needs::copy)) {
        return {};
    }
    x_world.crash(*x_victim, CrashKind::power);
    const SimDisk::InodePtr data = disk().find("/data");
    const auto is_recent = [](const auto& file) { return file.second < kRoundsToRecognize; };
    const bool is_by_file =
        x_rounds_since_copy.empty() || std::ranges::any_of(x_rounds_since_copy, is_recent);
    data->entries = data->durable_entries = x_copy->durable_copy(is_by_file)->entries;
    return is_by_file ? "/data from a copy of its files" : "/data from a snapshot";
}

std::string ClusterAccidents::spoil_segment() {
    const std::string segment = any(any(replicas()).segments);
    return segment.empty() ? "" : spoil(segment + ".log");
}

std::string ClusterAccidents::spoil_file() {
    const std::string path = draw_side_file();
    // A broker refuses to guess its identity, or which records were deleted.
    const bool is_vital =
        path.ends_with("/meta.properties") || path.ends_with("/log-start-offset-checkpoint");
    return path.empty() || is_vital ? "" : spoil(path);
}

std::string ClusterAccidents::spoil(const std::string& path) {
    const SimDisk::InodePtr file = disk().find(path);
    if (file->bytes.empty()) {
        return {};
    }
    const std::uint64_t sector = x_random.below(file->bytes.size()) / SimDisk::kSectorBytes;
    if (file->dirty.contains(sector)) {
        return {};  // the page cache has it, and will overwrite the block
    }
    file->unreadable.insert(sector);
    return fmt::format("{} at {} of {}", path, sector * SimDisk::kSectorBytes, file->bytes.size());
}

// The broker often has to start on the full disk.
std::string ClusterAccidents::fill_disk() {
    std::string machine = any(x_brokers);
    // A new broker that cannot store its identity exits.
    if (!x_world.disk(machine).find("/data/kafka/meta.properties") &&
        !x_world.disk(machine).find("/data/disk2/kafka/meta.properties")) {
        return {};
    }
    x_world.fill_disk(machine, x_random.below(any(std::array{1UL, 3'000UL, 600'000UL})));
    x_world.disk(machine).set_entries_need_room(x_random.chance(0.5));
    later(500, 13'000, [this, machine] { x_world.fill_disk(machine, {}); });
    if (x_random.chance(0.4)) {
        later(0, 2'000, [this, machine] {
            take_down(machine);
            later(10, 900, [this, machine] { x_world.start(machine); });
        });
    }
    return machine;
}

std::string ClusterAccidents::hang_disk() {
    const std::string machine = any(x_brokers);
    const std::int64_t millis = x_random.between(500, 13'000);
    x_world.disk(machine).stop_device(std::chrono::milliseconds(millis));
    return fmt::format("{} for {} ms", machine, millis);
}

}  // namespace

std::vector<std::string> accident_names() {
    return names_of(kAccidents);
}

std::vector<std::string> bucket_accident_names() {
    return names_of(kBucketAccidents);
}

Status have_accident(World& world, BucketAccidents& accidents) {
    const std::vector<std::string> names = chosen_among(world, kBucketAccidents);
    if (names.empty()) {
        return {};
    }
    const std::string& name = names[world.random().below(names.size())];
    const BucketKind& kind = *std::ranges::find(kBucketAccidents, name, &BucketKind::name);
    world.note("world", "accident", name);
    world.situations().count(kind.name);
    return with_context(name, (accidents.*kind.happen)());
}

bool has_disk_accidents(const World& world) {
    return !chosen_among(world, kAccidents).empty();
}

bool destroys_files(const World& world) {
    return std::ranges::any_of(chosen_among(world, kAccidents), [](const std::string& name) {
        return kind_named(name).needs != Needs::nothing;
    });
}

std::unique_ptr<Accidents> make_accidents(World& world) {
    return std::make_unique<ClusterAccidents>(world);
}

}  // namespace millrace::sim
