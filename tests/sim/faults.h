// What goes wrong in a world, and when: drawn from its chance.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace millrace::sim {

class Faults {
 public:
    struct Machines {
        std::vector<std::string> servers;
        std::vector<std::string> clients;
        std::vector<std::string> members = {};  // those of the servers that are an ensemble
    };
    // The world outlives it.
    Faults(World& world, Machines machines) : x_world(world), x_machines(std::move(machines)) {}

    // Between the times given, some of all kinds of faults, or losses of power alone. The world's accidents come on top.
    void plan(Duration from, Duration to, bool power_only);
    std::size_t planned() const { return x_planned; }
    // Nothing goes wrong any more, and what went wrong is mended. In most runs every server starts once more without what was not
    // on its disk: what is checked then comes from there. In the others the servers live on and lose their connections only, a few
    // times in a row: they must get over it by themselves.
    void heal();

 private:
    // One kind of fault; the server is the one that it hits, if it hits one.
    using Injection = void (Faults::*)(const std::string& server);
    static const std::vector<Injection>& injections();
    // Those that need several servers of one kind.
    static const std::vector<Injection>& ensemble_injections();

    void lose_power(const std::string& server);
    void lose_power_everywhere(const std::string& server);
    void end_process(const std::string& server);
    void stop(const std::string& server);
    void crash_in_change(const std::string& server);
    void crash_in_recovery(const std::string& server);
    void cut(const std::string& server);
    void reset(const std::string& server);
    void reset_often(const std::string& server);
    void slow_network(const std::string& server);
    void pause(const std::string& server);
    void slow_disk(const std::string& server);
    void fail_sync(const std::string& server);
    void fail_write(const std::string& server);
    void fail_read(const std::string& server);
    void fill_disk(const std::string& server);
    void jump_clock(const std::string& server);
    void lose_power_of_many(const std::string& server);
    void stop_in_turn(const std::string& server);
    void part(const std::string& server);
    void cut_at_random(const std::string& server);
    void crash_client(const std::string& server);
    void pause_client(const std::string& server);

    void reset_again(const std::string& server, std::uint64_t times);
    void die_at_start(const std::string& server, int times);
    void start_later(const std::string& machine);
    // In one direction.
    void cut_for(const std::string& from, const std::string& to, Duration lasts);
    std::string any(const std::vector<std::string>& of);
    Duration length();
    CrashKind crash_kind();
    std::uint64_t change_number();
    // Unless all is quiet by then.
    void later(Duration delay, std::function<void()> then);

    World& x_world;
    Machines x_machines;
    std::vector<Accidents*> x_accidents;  // of each cluster among the machines
    std::size_t x_planned = 0;
    bool x_quiet = false;
};

}  // namespace millrace::sim
