#include "tests/sim/tier/bucket_world.h"

#include <fmt/format.h>

namespace millrace::sim::tier {

void BucketWorld::start_store(std::size_t page_size) {
    bucket.options.page_size = page_size;
    bucket.options.has_bulk_delete = world.random().chance(0.8);
    store_faults.delay = draw_from(world.random(), {0ms, 5ms, 40ms});
    store_faults.lateness_max = 10s;
    add_bucket_machine(world, bucket, store_faults);
    world.start(bucket.options.host);
}

Status BucketWorld::eventually(std::string_view goal, const std::function<Status()>& attempt,
                               Duration limit) {
    world.note("scenario", "awaits", goal);
    const Instant began = world.now();
    Status last = attempt();
    while (!last && world.now() < began + limit && world.violations().empty()) {
        world.note("scenario", "not-yet", last.error().message);
        world.run_for(200ms + (world.now() - began) / 10);
        last = attempt();
    }
    if (!world.violations().empty()) {
        return fail(Errc::conflict, fmt::format("that was before {}", goal));
    }
    return with_context(fmt::format("waited in vain until {}", goal), last);
}

std::vector<std::string> BucketWorld::servers_with(const link::Site& site) const {
    std::vector<std::string> names = site.servers();
    names.push_back(bucket.options.host);
    return names;
}

void BucketWorld::plan_faults_at(const link::Site& site, Duration within) {
    Faults& faults =
        x_schedules.emplace_back(world, Faults::Machines{servers_with(site), site.clients()});
    faults.plan(0s, within, false);
    x_fault_count += faults.planned();
    draw_store_faults();
    if (Random& random = world.random(); random.chance(0.3)) {
        const Duration begins(random.between(0, within.count()));
        world.events().after(begins, [this, healed = x_healed] {
            if (healed == x_healed) {
                take_store_down();
            }
        });
        world.events().after(begins + std::chrono::milliseconds(random.between(500, 8'000)),
                             [this] { store_faults.choose = nullptr; });
    }
}

void BucketWorld::draw_store_faults() {
    store_faults.draw(world.random(), draw_from(world.random(), {0.02, 0.1, 0.25}));
}

void BucketWorld::take_store_down() {
    const BucketFault fault =
        draw_from(world.random(), {BucketFault::refusal, BucketFault::hang_up, BucketFault::silence,
                                   BucketFault::lost_answer, BucketFault::cut_body});
    world.note(bucket.options.host, "down", std::to_string(std::to_underlying(fault)));
    store_faults.choose = [fault](BucketRequest) { return fault; };
    ++x_fault_count;
}

void BucketWorld::end_faults(const link::Site& site) {
    store_faults.chances.clear();
    store_faults.choose = nullptr;
    for (const std::string& server : servers_with(site)) {
        world.correct_clock(server);
    }
    for (; x_healed < x_schedules.size(); ++x_healed) {
        x_schedules[x_healed].heal();
    }
    for (const std::string& server : servers_with(site)) {
        world.start(server);
    }
}

std::uint64_t BucketWorld::faults_of_store() const {
    std::uint64_t total = 0;
    for (const auto& [fault, count] : store_faults.injected) {
        total += fault == BucketFault::none ? 0 : count;
    }
    return total;
}

}  // namespace millrace::sim::tier
