#include "broker/settings/protocol_version.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace millrace::broker::settings {
namespace {

struct Release {
    std::string_view name;
    std::int32_t versions = 1;  // IV0 and on; 0: it has none
};

constexpr std::array kReleases{
    Release{"0.8.0", 0},  Release{"0.8.1", 0},  Release{"0.8.2", 0},  Release{"0.9.0", 0},
    Release{"0.10.0", 2}, Release{"0.10.1", 3}, Release{"0.10.2", 1}, Release{"0.11.0", 3},
    Release{"1.0", 1},    Release{"1.1", 1},    Release{"2.0", 2},    Release{"2.1", 3},
    Release{"2.2", 2},    Release{"2.3", 2},    Release{"2.4", 2},    Release{"2.5", 1},
    Release{"2.6", 1},    Release{"2.7", 3},    Release{"2.8", 2},    Release{"3.0", 2},
    Release{"3.1", 1},    Release{"3.2", 1},    Release{"3.3", 4},    Release{"3.4", 1},
    Release{"3.5", 3},    Release{"3.6", 3},    Release{"3.7", 5},    Release{"3.8", 1},
    Release{"3.9", 1},
};

// The first parts of a version, which name the release; all of it when it has no more parts.
std::string_view release_part(std::string_view text) {
    const int parts = text.starts_with("0.") ? 3 : 2;
    std::size_t end = 0;
    for (int i = 0; i < parts; ++i) {
        end = text.find('.', end + (i == 0 ? 0 : 1));
        if (end == std::string_view::npos) {
            return text;
        }
    }
    return text.substr(0, end);
}

// Later versions have greater places: the release, and the internal version within it.
using Place = std::pair<std::ptrdiff_t, std::int32_t>;

std::optional<Place> place_of(std::string_view text) {
    text = release_part(text);
    const std::size_t dash = text.find("-IV");
    const auto release = std::ranges::find(kReleases, text.substr(0, dash), &Release::name);
    if (release == kReleases.end()) {
        return std::nullopt;
    }
    const std::ptrdiff_t number = release - kReleases.begin();
    if (dash == std::string_view::npos) {
        return Place{number, std::max(release->versions - 1, 0)};
    }
    const std::string_view digits = text.substr(dash + 3);
    if (digits.size() != 1 || digits.front() < '0' || digits.front() - '0' >= release->versions) {
        return std::nullopt;
    }
    return Place{number, digits.front() - '0'};
}

struct Step {
    std::string_view since;
    std::int16_t kafka::BrokerProtocol::* request = nullptr;
    std::int16_t version = 0;
};

constexpr kafka::BrokerProtocol kOldest{.leader_and_isr = 5,
                                        .update_metadata = 7,
                                        .stop_replica = 3,
                                        .fetch = 12,
                                        .list_offsets = 6,
                                        .feature_node = 1};

constexpr std::array kSteps{
    Step{"3.0-IV1", &kafka::BrokerProtocol::list_offsets, 7},
    Step{"3.1-IV0", &kafka::BrokerProtocol::fetch, 13},
    Step{"3.2-IV0", &kafka::BrokerProtocol::leader_and_isr, 6},
    Step{"3.3-IV0", &kafka::BrokerProtocol::feature_node, 2},
    Step{"3.4-IV0", &kafka::BrokerProtocol::leader_and_isr, 7},
    Step{"3.4-IV0", &kafka::BrokerProtocol::update_metadata, 8},
    Step{"3.4-IV0", &kafka::BrokerProtocol::stop_replica, 4},
    Step{"3.5-IV0", &kafka::BrokerProtocol::fetch, 14},
    Step{"3.5-IV0", &kafka::BrokerProtocol::list_offsets, 8},
    Step{"3.5-IV1", &kafka::BrokerProtocol::fetch, 15},
    Step{"3.7-IV4", &kafka::BrokerProtocol::fetch, 16},
    Step{"3.9-IV0", &kafka::BrokerProtocol::fetch, 17},
    Step{"3.9-IV0", &kafka::BrokerProtocol::list_offsets, 9},
};

}  // namespace

bool is_protocol_version(std::string_view text) {
    return place_of(text).has_value();
}

bool is_broker_version(std::string_view text) {
    return place_of(text) >= place_of("2.8");
}

kafka::BrokerProtocol broker_protocol(std::string_view version) {
    kafka::BrokerProtocol protocol = kOldest;
    for (const Step& step : kSteps) {
        if (place_of(version) >= place_of(step.since)) {
            protocol.*step.request = step.version;
        }
    }
    return protocol;
}

}  // namespace millrace::broker::settings
