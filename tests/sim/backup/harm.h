// What the accidents of a bucket do to objects, clocks and secrets. Each world decides what follows.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/backup/cluster.h"

namespace millrace::sim::backup {

class Harm {
 public:
    // Replaces an object, or removes it.
    using Damage = std::function<void(const std::string& key, const std::optional<std::string>&)>;

    // The world outlives it.
    explicit Harm(BucketWorld& shared);
    ~Harm() { x_shared.store_faults.intercept = nullptr; }
    Harm(const Harm&) = delete;
    Harm& operator=(const Harm&) = delete;

    void remove_objects(const Damage& damage);
    void change_objects(const Damage& damage);
    // The clocks stay wrong until the faults are ended.
    void jump_by_a_year(const Cluster& cluster);
    // Returns the broker that has restarted with it.
    std::int32_t mistype_secret(Cluster& cluster);
    void correct_secret(Cluster& cluster, std::int32_t broker);
    void restart(const std::string& machine);

 private:
    // One object, those of one directory, half of all, or all.
    std::vector<std::string> draw_objects();

    BucketWorld& x_shared;
    World& x_world = x_shared.world;
    Random& x_random = x_world.random();
    std::map<std::string, Instant> x_read_at;  // by the key of a segment
};

}  // namespace millrace::sim::backup
