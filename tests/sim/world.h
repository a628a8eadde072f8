// A world of machines in virtual time, all of whose chance comes from one seed. A machine runs one program at a time; a crash
// ends the program, and starting the machine again makes another one on the same disk.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/runtime/runtime.h"
#include "tests/sim/scenarios/situations.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_disk_pool.h"
#include "tests/sim/sim_network.h"
#include "tests/sim/trace.h"

namespace millrace::sim {

class Accidents;

// What a machine runs. It is destroyed at a crash: then its files answer errors, and nothing it does reaches anybody.
class Program {
 public:
    virtual ~Program() = default;
    // An error means that the program ends at once.
    virtual Status start() = 0;
    // Asks it to end in order; it says ended when it is done. Without an order of its own it ends at once.
    virtual bool stop() { return false; }
    // After every turn of its loop: checks what must hold at any time.
    virtual void check() {}
};

struct MachineOptions {
    // A program that ends by itself is started again after this long; 0: never.
    Duration restart_after{};
    // Whether it may end so by itself. Programs whose disk has failed, and programs that were stopped, may always.
    std::function<bool(const std::string& why)> may_end = [](const std::string&) { return false; };
    bool tears_sectors = false;  // see SimDisk
    // A program with several disks may go on after a failed sync of a log.
    bool has_spare_disk = false;
    // A start blocks the loop, as recovery does, for up to so much; what is due meanwhile runs when it is over.
    Duration start_max{};
    // Those of its cluster, for a broker in a world with accidents. A full disk may not end it.
    Accidents* accidents = nullptr;
};

// runtime outlives the program; ended is to be called at most once, from a turn.
using MakeProgram = std::function<std::unique_ptr<Program>(const runtime::Runtime& runtime,
                                                           std::function<void(std::string)> ended)>;

class World {
 public:
    explicit World(std::uint64_t seed, std::vector<std::string> accidents = {});
    ~World();
    World(const World&) = delete;
    World& operator=(const World&) = delete;

    // The machine is down until start. An end that may not be is a violation.
    void add_machine(const std::string& name, MachineOptions options, MakeProgram make);
    // Both apply from its next start on.
    void install(const std::string& name, MakeProgram make);
    MachineOptions& options_of(const std::string& name);
    void start(const std::string& name);
    // Nothing happens to a machine that is down already, except that it loses its power.
    void crash(const std::string& name, CrashKind kind);
    bool has_machine(const std::string& name) const;
    bool running(const std::string& name) const;
    // The longest time that the machine has served without a break since then.
    Duration longest_service(const std::string& name, Instant since) const;
    SimDisk& disk(const std::string& name);

    // Asks the program to end in order, if it runs. It starts again by itself as after any end.
    void stop(const std::string& name);
    bool is_stopping(const std::string& name) const;
    // The program runs on after so long, and finds that time has passed.
    void pause(const std::string& name, Duration length);

    // What one machine sends to another waits until the link is healed.
    void cut(const std::string& from, const std::string& to);
    void heal(const std::string& from, const std::string& to);
    void reset_connections(const std::string& name, double probability);
    // The machine takes over the address of one that is gone.
    void redirect(const std::string& gone, const std::string& name) {
        x_fabric.redirect(gone, name);
    }
    // Delays of up to so much to and from the machine.
    void slow_network(const std::string& name, Duration extra);

    // Added to every sync of the machine from now on.
    void slow_disk(const std::string& name, Duration extra);
    void jump_clock(const std::string& name, std::int64_t millis);
    // Undoes its jumps. A wrong clock holds expiry and compaction, and the store refuses it.
    void correct_clock(const std::string& name);
    // The next operation of the kind fails. After a failed sync of a log the program must end.
    void fail_disk(const std::string& name, DiskFault kind);
    // Its files may grow by so much; absent: there is room again.
    void fill_disk(const std::string& name, std::optional<std::uint64_t> room);
    // Crashes the machine in the middle of the given number of changes of its files from now on. then runs when it has.
    void crash_in_change(const std::string& name, std::uint64_t number, CrashKind kind,
                         std::function<void()> then);

    void run_for(Duration duration);
    // False when the condition did not come true in the time given.
    bool run_until(const std::function<bool()>& condition, Duration at_most);

    Instant now() const { return x_events.now(); }
    std::int64_t wall_millis(const std::string& name) const;
    EventQueue& events() { return x_events; }
    // How often the machine has lost its power while its program ran.
    std::size_t power_losses(const std::string& name) const;
    Random& random() { return x_random; }
    Situations& situations() { return x_situations; }
    // The names of those that every schedule of faults draws from.
    const std::vector<std::string>& accidents() const { return x_accidents; }
    Trace& trace() { return x_trace; }
    std::uint64_t trace_hash() const { return x_trace.hash(); }
    void note(const std::string& machine, std::string_view kind, std::string_view text) {
        x_trace.record(now(), machine, kind, text);
    }
    // Something that must not be: kept for the report.
    void violation(std::string what);
    const std::vector<std::string>& violations() const { return x_violations; }

 private:
    struct Life;
    struct Machine {
        MakeProgram make;
        MachineOptions options;
        bool stopping = false;
        Instant started_at{};
        std::unique_ptr<SimDisk> disk;
        Duration sync_extra{};
        std::int64_t wall_offset_millis = 0;
        std::int64_t jumped_millis = 0;
        std::unique_ptr<Life> life;
        std::uint64_t lives = 0;  // counts crashes too: what was planned before one is void
        std::size_t power_losses = 0;
        struct Service {
            Instant from;  // when the start was over
            std::optional<Instant> until;
        };
        std::vector<Service> services;
    };

    // How long the next start blocks.
    Duration draw_start(const Machine& machine);
    void end_life(const std::string& name, Machine& machine, CrashKind kind);
    void program_ended(const std::string& name, std::uint64_t life, const std::string& why);
    bool may_end(const Machine& machine, const std::string& why) const;
    void disk_failed(const std::string& name, DiskFault kind, const std::string& path);

    std::vector<std::string> x_accidents;
    Trace x_trace;
    Situations x_situations;
    EventQueue x_events;
    Random x_random;
    Fabric x_fabric;
    std::map<std::string, Machine> x_machines;
    std::vector<std::string> x_violations;
};

}  // namespace millrace::sim
