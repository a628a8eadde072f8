// What people and other programs do to a cluster's disks and to its bucket. The list is in accidents.cc.
//
// While one intact copy of an acknowledged record exists, no accident may remove or hide it. Accidents
// that destroy files hit one broker, the victim, and only where another broker has the records. All
// checks of a world therefore hold as they do without accidents.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace millrace::broker::server {
class Node;
}

namespace millrace::sim {

class Accidents {
 public:
    virtual ~Accidents() = default;

    // Called at each start of a broker, and after each turn of its loop.
    virtual void begins(const std::string& machine) = 0;
    virtual void look(const std::string& machine, broker::server::Node& node) = 0;

    // For a scenario that harms a broker itself. With an empty name, no file is destroyed.
    virtual void set_victim(const std::string& machine) = 0;
    // The observer is called whenever the victim has lost something.
    virtual void observe_losses(std::function<void(const std::string& victim)> observer) = 0;
    virtual bool has_harmed(const std::string& machine) const = 0;

    // Draws some accidents between these times.
    virtual void plan(Duration from, Duration to) = 0;
    // Cancels what is planned. What was destroyed stays so.
    virtual void end() = 0;
};

// These hit a whole cluster with a bucket. They need a person, so each runs the world until it is over.
class BucketAccidents {
 public:
    virtual ~BucketAccidents() = default;

    virtual Status restore_all_volumes() = 0;
    virtual Status run_clone() = 0;
    virtual Status remove_objects() = 0;
    virtual Status change_objects() = 0;
    virtual Status jump_clocks() = 0;
    virtual Status mistype_secret() = 0;
};

// Draws one of the world's accidents of a bucket, if it has any.
Status have_accident(World& world, BucketAccidents& accidents);

std::vector<std::string> accident_names();
std::vector<std::string> bucket_accident_names();
bool has_disk_accidents(const World& world);
// Whether one of the world's accidents destroys files.
bool destroys_files(const World& world);
// The world outlives the result. If the world has no accidents, nothing is drawn.
std::unique_ptr<Accidents> make_accidents(World& world);

}  // namespace millrace::sim
