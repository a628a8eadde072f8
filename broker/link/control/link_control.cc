#include "broker/link/control/link_control.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/link/copy/group_settings_copy.h"
#include "lib/base/log.h"

namespace millrace::broker::link {
namespace {

constexpr Duration kCommitTimeout = 15s;
// Reports are collected less often from many partitions, unless somebody waits for them.
constexpr Duration kPollInterval = 1s;
constexpr Duration kPollIntervalPerPartition = 500us;
constexpr Duration kPollIntervalMax = 3500ms;  // older reports would give no lag
constexpr Duration kHurriedPollInterval = 100ms;
constexpr Duration kAwaitedPollInterval = 20ms;
constexpr Duration kPollIntervalWithoutLinks = 3600s;

// What a failover of these topics has to say about positions, if anything.
std::string note_of(StoredPositions::Missing missing, const std::vector<std::string>& topics) {
    constexpr std::size_t kGroupsNamedMax = 100;
    const auto concerned = to_set<std::string>(topics);
    std::erase_if(missing.topics, [&](const auto& name) { return !concerned.contains(name); });
    std::string note;
    if (!missing.topics.empty()) {
        note += fmt::format(
            "no round of positions has completed for {} since the link was set up "
            "or the controller changed; ",
            summary_of(missing.topics, ", "));
    }
    if (!missing.groups.empty()) {
        note += fmt::format("the positions of these groups were not stored: {}; ",
                            summary_of(missing.groups, ", ", kGroupsNamedMax));
    }
    return note.empty()
               ? note
               : note +
                     "a group or queue without a position may skip records, so check them before its clients start";
}

}  // namespace

LinkControl::LinkControl(const api::Peers& peers, api::Services& services, const Znodes& znodes,
                         const mirror::MirrorRecords& records, LinkStore& store,
                         const LinkSources& sources,
                         std::function<void(const std::string& topic)> check_epoch_floor)
    : x_sources(sources),
      x_znodes(znodes.as_controller()),
      x_writer(x_znodes, services),
      x_reports(services, peers),
      x_brokers(api::with_timeouts(peers, kCommitTimeout), "link-offsets"),
      x_controls{peers.runtime,   services,  records,
                 x_znodes,        store,     x_writer,
                 x_reports,       x_brokers, std::move(check_epoch_floor),
                 sources.access()} {
    x_jobs.start(keep_polling(), [](const Status& /*never*/) {});
}

// A runner may be calling, so none is destroyed here.
void LinkControl::links_changed() {
    for (auto& [name, running] : x_running) {
        const auto link = x_sources.all().find(name);
        if (link != x_sources.all().end() && link->second.generation == running.generation) {
            running.runner->set_record(link->second.record);
        }
    }
    poll_soon();
}

void LinkControl::follow_links() {
    std::erase_if(x_running, [this](const auto& entry) {
        const auto link = x_sources.all().find(entry.first);
        return link == x_sources.all().end() || link->second.generation != entry.second.generation;
    });
    for (const auto& [name, link] : x_sources.all()) {
        if (x_running.contains(name)) {
            continue;
        }
        // The topics of a link with unusable settings can still be failed over.
        Result<LinkSettings> settings = read_link_settings(link.record.settings);
        const LinkSettings none{.source = {}, .topics = *kafka::JavaPattern::compile("")};
        x_running[name] = {link.generation,
                           std::make_unique<LinkRunner>(x_controls, name, link.record,
                                                        settings.value_or(none), link.source)};
        if (link.needs_old_secret && link.source) {
            x_jobs.start(renew_secrets(name, link.record.settings), [name](const Status& stored) {
                if (!stored) {
                    log_warning("link", "the link {} still needs password.encoder.old.secret: {}",
                                name, stored.error().message);
                }
            });
        }
    }
}

Job<> LinkControl::renew_secrets(std::string name, SettingMap before) {
    const PlainSettings plain = CO_TRY(co_await x_controls.access.decrypt(before));
    const SettingMap renewed = CO_TRY(co_await x_controls.access.encrypt(plain.values));
    CO_TRY(co_await x_controls.change_links([&](LinkRecords& links) {
        if (links.contains(name) && links.at(name).settings == before) {
            links.at(name).settings = renewed;
        }
        return Status();
    }));
    log_info("link", "the secrets of the link {} are stored under password.encoder.secret now",
             name);
    co_return {};
}

void LinkControl::poll_soon() {
    x_is_hurried = true;
    x_pause.notify();
}

Job<> LinkControl::keep_polling() {
    CO_TRY(co_await jobs::next_turn(x_controls.runtime.loop));
    for (;;) {
        x_is_hurried = false;
        const auto waiting = std::exchange(x_waiting, {});
        // Brokers of other releases close the connection at the question.
        if (!x_sources.all().empty()) {
            CO_TRY(co_await x_reports.poll());
        }
        follow_links();
        for (const auto& then : waiting) {
            then({});
        }
        const auto partitions = static_cast<std::int64_t>(x_reports.partition_count());
        Duration pause =
            std::clamp(kPollIntervalPerPartition * partitions, kPollInterval, kPollIntervalMax);
        for (auto& [name, running] : x_running) {
            pause = running.runner->step() ? kHurriedPollInterval : pause;
        }
        CO_TRY(co_await jobs::after(x_controls.runtime.loop, kAwaitedPollInterval));
        if (!x_is_hurried) {
            pause = x_running.empty() ? kPollIntervalWithoutLinks : pause;
            CO_TRY(co_await x_pause.wait(pause - kAwaitedPollInterval));
        }
    }
}

Future<> LinkControl::next_reports() {
    poll_soon();
    return Future<>([this](const auto& done) { x_waiting.emplace_back(done); });
}

Result<LinkRunner*> LinkControl::runner_of(const std::string& name) const {
    const auto found = x_running.find(name);
    if (found == x_running.end()) {
        return fail(Errc::not_found, fmt::format("there is no link {:.100}", name));
    }
    return found->second.runner.get();
}

OrderJob LinkControl::alter(kafka::AlterLinkRequest request, events::Asker by) {
    const auto action = static_cast<kafka::LinkAction>(request.action);
    CO_TRY(co_await next_reports());
    using enum kafka::LinkAction;
    // A check copies the latest revocations, which the order would hold back.
    if (action == promote && CO_TRY(runner_of(request.name))->context().copies_grants()) {
        Future<Findings> checked = x_running.at(request.name).runner->check();
        (void)co_await checked;
        CO_TRY(co_await next_reports());
    }
    const bool is_setup = action == create || action == update || action == attach;
    const LinkRunner* ordered = is_setup ? nullptr : CO_TRY(runner_of(request.name));
    const auto missing = action == failover || action == detach ? ordered->missing_positions()
                                                                : StoredPositions::Missing();
    auto outcome =
        co_await (is_setup ? x_setup.run(request, by) : carry_out(*ordered, request, by));
    if (const std::string note = outcome ? note_of(missing, outcome->topics) : ""; !note.empty()) {
        log_warning("link", "the link {} is failed over, but {}", request.name, note);
        outcome->note += (outcome->note.empty() ? "" : "; ") + note;
    }
    if (const auto runner = runner_of(request.name); runner && outcome) {
        (*runner)->hurry();
    }
    poll_soon();
    co_return outcome;
}

std::vector<LinkStatus> LinkControl::snapshot(bool with_partitions) const {
    return to_vector<LinkStatus>(
        x_running, [&](const auto& one) { return one.second.runner->status(with_partitions); });
}

Job<kafka::DescribeLinksResponse> LinkControl::describe(kafka::DescribeLinksRequest request) {
    CO_TRY(co_await next_reports());
    const LinkRunner* named = request.name.empty() ? nullptr : CO_TRY(runner_of(request.name));
    std::vector<LinkStatus> links = named == nullptr
                                        ? snapshot(request.with_partitions)
                                        : std::vector{named->status(request.with_partitions)};
    if (request.with_check) {
        CO_TRY(co_await add_findings(links));
    }
    for (LinkStatus& link : request.with_grants ? std::span(links) : std::span<LinkStatus>()) {
        Made shared = CO_TRY(co_await read_made(x_znodes, link.name, MadeKind::acls));
        shared.merge(CO_TRY(co_await read_made(x_znodes, link.name, MadeKind::quotas)));
        link.shared_grants.assign(shared.begin(), shared.end());
        link.group_changes = group_changes(x_controls.services.config);
    }
    co_return kafka::DescribeLinksResponse{.links = std::move(links), .has_host_ranges = true};
}

Job<> LinkControl::add_findings(std::vector<LinkStatus>& links) {
    std::vector<std::pair<Findings*, Future<Findings>>> checks;
    for (LinkStatus& link : links) {
        const auto* opened = find_value(x_sources.all(), link.name);
        if (opened != nullptr && !opened->source && opened->source.error().code == Errc::busy) {
            co_return fail(opened->source.error());
        }
        link.findings = findings_in(link, x_running.at(link.name).runner->context());
        if (std::string owed = x_running.at(link.name).runner->owed_limits(); !owed.empty()) {
            link.findings.push_back({"groups", false, std::move(owed)});
        }
        if (!has_ended(link.state)) {
            checks.emplace_back(&link.findings, x_running.at(link.name).runner->check());
        }
    }
    for (auto& [findings, check] : checks) {
        if (const Result<Findings> found = co_await check) {
            findings->insert(findings->end(), found->begin(), found->end());
        } else {
            findings->push_back({"source", true, found.error().message});
        }
    }
    co_return {};
}

}  // namespace millrace::broker::link
