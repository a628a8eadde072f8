// One broker with its controller, for tests. It logs and queues the controller's effects;
// broker_controller_cluster.h performs them.
#pragma once

#include <algorithm>
#include <catch2/catch.hpp>
#include <deque>

#include "broker/controller/controller.h"

namespace millrace::broker::controller {

class Cluster;

class Host {
 public:
    Host(std::int32_t broker_id, Cluster& cluster);
    void take(ControlEffects effects);
    void check() const {
        const auto broken = controller.invariants();
        INFO(broken.value_or(""));
        REQUIRE_FALSE(broken);
    }
    bool step();  // performs one effect
    bool sent(const std::string& text) const {
        return std::ranges::any_of(
            log, [&](const std::string& line) { return line.find(text) != std::string::npos; });
    }
    // Counts the events whose line has this text.
    std::ptrdiff_t reported(const std::string& text) const {
        return std::ranges::count_if(event_lines,
                                     [&](const std::string& line) { return line.contains(text); });
    }
    std::size_t position(const std::string& text) const {
        const auto at = std::ranges::find_if(
            log, [&](const std::string& line) { return line.find(text) != std::string::npos; });
        return static_cast<std::size_t>(at - log.begin());
    }

    std::int32_t id;
    std::int64_t session;
    Cluster& cluster;
    Random random;
    Controller controller;
    std::deque<ControlEffect> queue;
    std::vector<std::string> log;
    std::vector<std::string> event_lines;
    bool stopped = false;

 private:
    void note(ControlEffect effect) {
        if (std::holds_alternative<events::Event>(effect)) {
            event_lines.push_back(to_string(effect));
        } else {
            log.push_back(to_string(effect));
            queue.push_back(std::move(effect));
        }
    }
    void perform(const ControlEffect& effect);
    void perform(const Write& write);
};

}  // namespace millrace::broker::controller
