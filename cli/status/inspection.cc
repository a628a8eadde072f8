#include "cli/status/inspection.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/frame/profiles.h"
#include "cli/frame/server_process.h"
#include "cli/frame/shell_words.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kube/local_mode.h"
#include "console/lag.h"
#include "console/wording.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/zk/client.h"

namespace millrace::cli {
namespace {

using console::Trouble;

constexpr std::int64_t kNewestTimestamp = -3;  // KIP-734
constexpr Duration kSamplePause = 300ms;
// A new topic or coordinator leaves gaps for a moment.
constexpr int kSamplesWithGapsMax = 3;

}  // namespace

Result<ClusterPlace> ClusterPlace::of(const Options& options) {
    ClusterPlace place{options.text_or("bootstrap-server", ""), cluster_name(options)};
    place.patience = std::chrono::seconds(TRY(options.number("timeout", 1, 3600)).value_or(4));
    if (const auto servers = options.text("zookeeper")) {
        place.ensemble = TRY(zk::ConnectString::parse(*servers)).servers;
    }
    if (options.has("dir") && options.has("bootstrap-server")) {
        return fail(Errc::invalid_argument,
                    "--dir names the cluster, so leave out --bootstrap-server");
    }
    // A variable ranks above the current profile.
    const bool has_home = !from_environment("MILLRACE_HOME").empty();
    const std::string& origin = options.cluster_origin();
    if (!options.has("dir") && origin != kDefaultCluster &&
        !(has_home && origin.starts_with("the profile") && !options.has("profile"))) {
        place.selector = typed_selector(options);
        return place;
    }
    place.directory = TRY(running_directory(options));
    if (const auto address = dev_address(place.directory)) {
        place.bootstrap = *address;
        place.name = fmt::format("{} (millrace dev in {})", *address, shown_path(place.directory));
    } else if (options.has("dir") || has_home || operator_pid(place.directory) != 0 ||
               !orphans(place.directory).empty()) {
        nlohmann::ordered_json unused;
        place.is_of_up = true;
        place.name = place.bootstrap =
            read_local_status(place.directory, unused).value_or(LocalStatus()).bootstrap;
    }
    if (place.bootstrap != options.text("bootstrap-server")) {
        place.selector = " --bootstrap-server " + place.bootstrap;
    }
    return place;
}

std::string json_line(const nlohmann::json& value) {
    return value.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace) + "\n";
}

Result<std::unique_ptr<Inspection>> Inspection::open(const ClusterPlace& place,
                                                     const Options& options) {
    if (place.is_of_up && place.bootstrap.empty()) {
        return fail(
            Errc::not_found,
            fmt::format(
                "no cluster with a plain listener runs in {}; name one with --bootstrap-server or --profile",
                place.directory));
    }
    const auto bootstrap = TRY(parse_bootstrap(place.bootstrap));
    PropertySources sources = TRY(cluster_properties(options));
    if (!place.directory.empty() && is_profile_file(sources.file)) {
        sources.file.clear();  // it has the login for another cluster
    }
    const Config properties = TRY(client_properties(ClientKind::admin, sources));
    return std::make_unique<Inspection>(place, bootstrap, TRY(cluster_options(properties)));
}

Inspection::Inspection(const ClusterPlace& place, const std::vector<runtime::Endpoint>& bootstrap,
                       const kafka::ClusterClientOptions& client)
    : x_place(place),
      x_link(x_runner.loop(), x_runner.network(), bootstrap, client),
      x_settings_link(x_runner.loop(), x_runner.network(), bootstrap, client),
      x_quorum_link(x_runner.loop(), x_runner.network(), bootstrap, client),
      x_sampler(x_runner.loop(), x_link, x_settings_link, place.patience),
      x_timeline(x_runner.loop(), x_runner.network(), bootstrap, client),
      x_ensemble(x_runner.loop(), x_runner.network(), place.ensemble, "srvr") {}

Result<nlohmann::json> Inspection::ask(const Route& route, console::Call::Query query,
                                       Duration longer) {
    const auto body = std::make_shared<std::string>();
    x_runner.loop().run_turn({});  // reads the clock
    route(std::make_shared<console::Call>(std::move(query),
                                          [body](std::string text) { *body = std::move(text); }));
    if (!x_runner.run_until([&body] { return !body->empty(); }, x_place.patience + longer)) {
        return fail(Errc::timed_out,
                    fmt::format("Kafka at {} has not answered within {}.", x_place.bootstrap,
                                console::time_text(x_place.patience + longer)));
    }
    nlohmann::json answer = json_or_null(*body);
    if (answer.contains("error")) {
        return fail(Errc::io_error, text_at(answer, {"error", "message"}));
    }
    return answer;
}

Status Inspection::find_brokers(bool with_topics) {
    const auto topics = with_topics ? std::nullopt : std::optional(std::vector<std::string>());
    TRY(ask([&](const console::CallPtr& call) {
        x_link.ask(kafka::AnyBroker{}, kafka::metadata_request(topics), kafka::kWithoutCreation,
                   [this, call](const kafka::MetadataResponse* metadata, const Trouble& trouble) {
                       if (trouble) {
                           return call->fail(trouble);
                       }
                       state().take(*metadata);
                       call->answer({});
                   });
    }));
    return {};
}

Status Inspection::sample() {
    x_sampler.invalidate();
    const auto route = [this](const console::CallPtr& call) {
        x_sampler.with_state(call, [call](const auto&) { call->answer({}); });
    };
    TRY(ask(route, {}, x_place.patience));
    // Apache Kafka has no hold on retention, which is the one setting that is read of a broker.
    for (auto& [id, broker] : state().brokers) {
        if (x_link.lacks_links() && broker.settings_trouble.lacks_right) {
            broker.settings_trouble = {};
        }
    }
    return {};
}

void Inspection::ask_quorum() {
    using Quorum = decltype(x_quorum);
    const kafka::DescribeQuorumRequest request{
        .topics = {{.topic_name = "__cluster_metadata", .partitions = {{.partition_index = 0}}}}};
    const auto read = [](const kafka::DescribeQuorumResponse& response) -> Result<Quorum> {
        if (response.topics.empty() || response.topics[0].partitions.empty()) {
            return fail(Errc::malformed, "it describes no quorum");
        }
        TRY(admin::check_row(response.topics[0].partitions[0]));
        return response.topics[0].partitions[0];
    };
    ++x_open;
    x_quorum_link.ask(admin::make_call<Quorum>(kafka::AnyBroker{}, request, read),
                      [this](const Quorum* quorum, const Trouble& trouble) {
                          --x_open;
                          x_quorum_trouble = needing("Describe on the cluster", trouble);
                          x_quorum = trouble ? Quorum() : *quorum;
                      });
    if (!x_place.ensemble.empty()) {
        ++x_open;
        x_ensemble.refresh([this] { --x_open; });
    }
}

// Brokers leave the topics that a login may not describe out of the metadata, without a word.
void Inspection::ask_unlisted_topic() {
    ++x_open;
    x_link.ask(
        kafka::AnyBroker{}, kafka::metadata_request(std::vector{state().unlisted_topic}),
        kafka::kWithoutCreation,
        [this](const kafka::MetadataResponse* metadata, const Trouble& trouble) {
            --x_open;
            if (trouble || metadata->topics.empty() ||
                console::kafka_trouble(metadata->topics[0].error_code).lacks_right) {
                x_gaps.insert(
                    "Some topics are not checked. The login needs the right Describe on all topics.");
            }
        });
}

// Searches by time only in the partitions in which such groups are behind.
void Inspection::ask_past(bool with_members, std::int64_t timestamp,
                          std::int64_t console::LogPast::* field) {
    std::map<std::int32_t, std::set<kafka::TopicPartition>> by_leader;
    for (const auto& [id, group] : state().groups) {
        for (const auto& [at, position] : group.positions) {
            const console::Partition* const log = state().find(at);
            if (group.members.empty() != with_members && log != nullptr &&
                position.committed >= 0 && position.committed < log->end.value - 1) {
                by_leader[log->leader].insert(at);
            }
        }
    }
    const auto take = [=, this](const admin::FoundOffsets* offsets, const Trouble& trouble) {
        --x_open;
        if (const Trouble why =
                trouble ? trouble : console::kafka_trouble(admin::check_all(*offsets))) {
            x_gaps.insert("It is not known whether groups are stalled. " + why.message);
            return;
        }
        for (const auto& [at, found] : *offsets) {
            if (console::Partition* const log = state().find(at.topic, at.partition.value())) {
                const std::int64_t end = found->offset < 0 ? log->end.value : found->offset;
                log->past.*field = timestamp == kNewestTimestamp ? found->timestamp : end;
            }
        }
    };
    for (const auto& [leader, led] : by_leader) {
        ++x_open;
        x_link.ask(admin::list_offsets(kafka::BrokerId(leader), {led.begin(), led.end()},
                                       {.timestamp = timestamp}),
                   take);
    }
}

// A broker that hangs ends this early, because every further step would wait for it again.
Status Inspection::watch() {
    const auto sample_again = [this] {
        x_runner.run_until([] { return false; }, kSamplePause);
        return sample();
    };
    ask_quorum();
    TRY(find_brokers(false));
    TRY(sample());
    for (int taken = 1; taken < kSamplesWithGapsMax && x_sampler.is_complete() &&
                        (!gaps_of(state()).empty() || !overview_of(state())["warnings"].empty());
         ++taken) {
        TRY(sample_again());
    }
    const std::int64_t now = state().sampled_at.millis;
    ask_past(true, now - to_millis(console::kNoProgressPatience),
             &console::LogPast::end_for_no_progress);
    ask_past(false, now - to_millis(console::kNoMembersPatience),
             &console::LogPast::end_for_no_members);
    ask_past(false, kNewestTimestamp, &console::LogPast::newest_ms);
    if (!state().unlisted_topic.empty()) {
        ask_unlisted_topic();
    }
    x_runner.run_until([this] { return x_open == 0; },
                       x_sampler.is_complete() ? x_place.patience : kSamplePause);
    // Only the second sample is sure to find the ends of the logs known, and to start the clocks.
    std::optional<Instant> end;
    for (bool is_last = false; !is_last && x_sampler.is_complete() && is_undecided(state());) {
        is_last = end && x_runner.loop().now() >= *end;
        TRY(sample_again());
        end = end.value_or(x_runner.loop().now() + console::kWatchTime);
    }
    return {};
}

void Inspection::add_quorum(Findings& found) {
    const bool is_offered = std::ranges::any_of(state().brokers, [this](const auto& broker) {
        return x_link.offers(broker.first, kafka::ApiKey::describe_quorum, 0);
    });
    std::vector<console::Problem> problems = ensemble_problems(x_ensemble.servers());
    if (!problems.empty()) {
        // The servers' own answers say more than a broker's.
    } else if (is_offered && x_quorum_trouble && x_quorum_trouble.kind == Trouble::failed) {
        problems.push_back({true, "ensemble", x_quorum_trouble.message});
    } else if (is_offered && x_quorum_trouble) {
        found.unknown.push_back("The quorum is not checked. " + x_quorum_trouble.message);
    } else if (is_offered && x_quorum.leader_id >= 0) {
        problems = console::quorum_problems(x_quorum);
    } else if (x_place.ensemble.empty() && !state().brokers.empty()) {
        found.notes.emplace_back(
            "These brokers cannot tell how each ZooKeeper server is. Name the servers with --zookeeper.");
    }
    found.problems.insert(found.problems.begin(), problems.begin(), problems.end());
}

Findings Inspection::examine() {
    Findings found{x_place.name};
    if (const Status watched = watch(); !watched) {
        state() = {};
        found.unknown.push_back(watched.error().message);
        found.notes.emplace_back(
            "Check that the brokers run. --bootstrap-server or --profile names another cluster, and --command-config gives the settings for TLS and a login.");
    } else {
        found.problems = problems_of(state());
        found.unknown = gaps_of(state());
        x_gaps.merge(overview_of(state())["warnings"].get<std::set<std::string>>());
        if (!x_sampler.is_complete() || x_open > 0) {
            x_gaps.insert("Some requests have had no answer in time. --timeout allows more.");
        }
        found.unknown.insert(found.unknown.end(), x_gaps.begin(), x_gaps.end());
    }
    add_quorum(found);
    if (!state().brokers.empty() && x_link.lacks_links()) {
        found.notes.emplace_back(
            "This is Apache Kafka or an early release of Millrace. It cannot tell of links, backups, events or the times of commits.");
    }
    if (!x_place.directory.empty() && !x_place.is_of_up && !x_place.selector.empty()) {
        found.notes.push_back("Other commands reach this cluster with" + x_place.selector);
    }
    std::ptrdiff_t critical = 0;
    for (console::Problem& problem : std::exchange(found.problems, {})) {
        problem.next += problem.next.contains(": millrace ") ? x_place.selector : "";
        found.problems.insert(
            problem.is_critical ? found.problems.begin() + critical++ : found.problems.end(),
            problem);
    }
    return found;
}

std::vector<console::PlacedEvent> Inspection::next_events(kafka::DescribeEventsRequest request,
                                                          std::set<std::string>& gaps) {
    constexpr int kPagesMax = 100;  // more than a broker keeps
    request.position = 0;
    request.max_events = INT32_MAX;
    std::vector<console::PlacedEvent> events;
    bool has_more = true;
    for (int page = 0; page < kPagesMax && std::exchange(has_more, false); ++page) {
        auto answers = x_runner.await<console::ClusterEvents>(
            [&](const auto& then) { x_timeline.collect(request, state(), x_read_events, then); });
        for (auto& [id, answer] : answers) {
            if (!answer.gap.empty()) {
                gaps.insert(answer.warning(id));
                continue;
            }
            if (answer.response.has_gap) {
                gaps.insert(fmt::format("Broker {} has some earlier events only in its log.", id));
            }
            for (auto& event : std::exchange(answer.response.events, {})) {
                events.push_back({id, std::move(event)});
            }
            has_more |= answer.response.has_more;
            x_read_events[id] = answer;
        }
    }
    std::ranges::sort(events, {}, &console::PlacedEvent::order);
    return events;
}

}  // namespace millrace::cli
