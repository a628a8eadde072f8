#include "tests/sim/backup/harm.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/backup/green_status.h"
#include "tests/sim/tier/history.h"

namespace millrace::sim::backup {

Harm::Harm(BucketWorld& shared) : x_shared(shared) {
    x_shared.store_faults.intercept = [this](const runtime::HttpRequest& request) {
        if (request.method == "GET" && request.path.contains("/segments/")) {
            x_read_at[request.path.substr(request.path.find(tier::kBucketPrefix))] = x_world.now();
        }
        return std::nullopt;
    };
}

void Harm::restart(const std::string& machine) {
    x_world.stop(machine);
    x_world.run_until([&] { return !x_world.running(machine); }, 5s);
    x_world.crash(machine, CrashKind::process);
    x_world.start(machine);
}

std::vector<std::string> Harm::draw_objects() {
    std::map<std::string, std::vector<std::string>> directories;
    std::vector<std::string> all;
    for (const auto& [key, bytes] : x_shared.bucket.objects) {
        // No broker can notice a loss between its look at an object and the removal of its file.
        if (x_world.now() - x_read_at[key] > 500ms) {
            directories[key.contains("/segments/") ? "" : runtime::parent_of(key)].push_back(key);
            all.push_back(key);
        }
    }
    const std::int64_t index =
        x_random.chance(0.3) ? 0 : x_random.between(0, std::ssize(directories) - 1);
    const std::vector<std::string>& near = std::next(directories.begin(), index)->second;
    switch (x_random.below(8)) {
        case 0:
            return all;
        case 1:
            std::erase_if(all, [this](const std::string&) { return x_random.chance(0.5); });
            return all;
        case 2:
        case 3:
            return near;
        default:
            return {x_random.chance(0.5) ? near.back() : near[x_random.below(near.size())]};
    }
}

void Harm::remove_objects(const Damage& damage) {
    for (const std::string& key : draw_objects()) {
        x_world.note("bucket", "vanishes", key);
        damage(key, std::nullopt);
    }
}

// An object gets a flipped bit, is cut short, or gets the content of its neighbor.
void Harm::change_objects(const Damage& damage) {
    const auto& objects = x_shared.bucket.objects;
    for (const std::string& key : draw_objects()) {
        std::string bytes = objects.at(key);
        const std::uint64_t way = x_random.below(5);
        const std::size_t at = x_random.below(std::max<std::size_t>(bytes.size(), 1));
        if (const auto next = objects.upper_bound(key); way == 0 && next != objects.end()) {
            bytes = next->second;
        } else if (way == 1 || bytes.empty()) {
            bytes.resize(at);
        } else {
            bytes[at] = static_cast<char>(bytes[at] ^ (1 << x_random.below(7)));
        }
        if (bytes != objects.at(key)) {
            x_world.note("bucket", "changes",
                         fmt::format("{} in way {} at {} of {}", key, way, at, bytes.size()));
            damage(key, bytes);
        }
    }
}

// The store refuses the requests of a broker unless its own clock has jumped too.
void Harm::jump_by_a_year(const Cluster& cluster) {
    constexpr std::int64_t kYearMillis = 365LL * 24 * 3'600'000;
    const std::int64_t millis = tier::draw_from(x_random, {kYearMillis, -kYearMillis});
    const std::vector<std::string>& servers = cluster.site.servers();
    std::vector<std::string> machines =
        x_random.chance(0.5) ? servers : std::vector{servers[x_random.below(servers.size())]};
    if (x_random.chance(0.6)) {
        machines.push_back(x_shared.bucket.options.host);
    }
    for (const std::string& machine : machines) {
        x_world.jump_clock(machine, millis);
    }
    if (x_random.chance(0.4)) {  // no process has seen the jump
        for (const std::string& machine : machines) {
            x_world.crash(machine, CrashKind::power);
            x_world.start(machine);
        }
        x_world.run_for(8s);
    }
}

std::int32_t Harm::mistype_secret(Cluster& cluster) {
    link::Site& site = cluster.site;
    const std::int32_t id = cluster.any_broker();
    const std::string name =
        x_random.chance(0.75) ? "millrace.backup.secret" : "millrace.bucket.secret.access.key";
    x_world.note(site.broker(id), "mistyped", name);
    site.configure(id, {{name, std::string(kMistypedSecret)}});
    restart(site.broker(id));
    // The restart of the others makes it the controller.
    const bool is_rolled = x_random.chance(0.5);
    for (std::int32_t other = 1; other <= site.broker_count(); ++other) {
        x_world.run_for(1s);
        if (is_rolled && other != id) {
            restart(site.broker(other));
        }
    }
    return id;
}

void Harm::correct_secret(Cluster& cluster, std::int32_t broker) {
    cluster.site.configure(broker, {});
    restart(cluster.site.broker(broker));
}

}  // namespace millrace::sim::backup
