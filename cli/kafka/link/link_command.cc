// millrace link: creates, shows and ends cluster links.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <functional>

#include "cli/frame/progress.h"
#include "cli/frame/shell_words.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/link/copy_back.h"
#include "cli/kafka/link/link_task.h"
#include "cli/kafka/link/link_text.h"
#include "cli/kafka/link/link_wait.h"
#include "cli/kafka/link/source_config.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {
namespace {

using kafka::LinkAction;
using LinkViews = std::vector<LinkView>;

constexpr Duration kLookPause = 200ms;
constexpr Duration kProgressPause = 2s;
// A controller that has just been elected may not have read all records of a link yet.
constexpr Duration kDoubtTime = 3s;
constexpr Duration kSilenceMax = 120s;
constexpr Duration kTopicsTime = 30s;

// All settings of a link that is created or updated.
Result<LinkSettings> complete_settings(const LinkTask& task) {
    LinkSettings settings = task.settings;
    if (!task.source_config.empty()) {
        SourceConfig config = TRY(read_source_config(task.source_config));
        for (const std::string& note : config.notes) {
            fmt::print(stderr, "Note: {}\n", unicode::visible(note));
        }
        settings.merge(config.settings);
    }
    std::string& source = settings[std::string(kafka::link_setting::kSource)];
    if (task.source.empty() && source.empty()) {
        return invalid("--source is needed, or bootstrap.servers in the file of --source-config");
    }
    const auto endpoints = TRY(
        with_context("the source", parse_bootstrap(task.source.empty() ? source : task.source)));
    source = fmt::to_string(
        fmt::join(to_vector<std::string>(endpoints, &runtime::Endpoint::to_string), ","));
    return settings;
}

class LinkCommand {
 public:
    LinkCommand(AdminSession& session, const LinkTask& task, std::string selector)
        : x_session(session),
          x_runner(session.runner()),
          x_task(task),
          x_selector(std::move(selector)) {}

    Status run(const LinkSettings& settings) {
        TRY(x_session.brokers());
        x_runner.when_slow("Still waiting for an answer.");
        switch (x_task.verb) {
            case LinkVerb::create:
                return create(settings);
            case LinkVerb::update:
                return update(settings);
            case LinkVerb::status:
                return status();
            case LinkVerb::pause:
                return order(LinkAction::pause, "Paused");
            case LinkVerb::resume:
                return order(LinkAction::resume, "Resumed");
            case LinkVerb::check:
                return check();
            case LinkVerb::promote:
                return promote();
            case LinkVerb::failover:
                return failover();
            case LinkVerb::attach:
                return show_topics(TRY(alter(LinkAction::attach)));
            case LinkVerb::detach:
                return detach();
            case LinkVerb::remove:
                return remove();
            case LinkVerb::copy_back:
                return copy_back(
                    x_session,
                    TRY(describe({.with_partitions = true, .with_grants = true})).front(), x_task);
        }
        return {};
    }

 private:
    using Judge = std::function<WaitVerdict(const LinkViews&)>;

    Result<kafka::LinkChange> alter(LinkAction action, const LinkSettings& settings = {}) {
        kafka::AlterLinkRequest request{.name = x_task.name,
                                        .action = std::to_underlying(action),
                                        .topics = settings.empty() ? x_task.topics : "",
                                        .remedy = std::to_underlying(x_task.remedy)};
        for (const auto& [name, value] : settings) {
            request.settings.push_back({name, value});
        }
        auto change = x_runner.await<Result<kafka::LinkChange>>([&](const auto& then) {
            kafka::alter_link(x_session.cluster(), std::move(request), then);
        });
        if (change && !change->note.empty()) {
            warn_of("{}", change->note);
        }
        return change;
    }

    // With a name, the result has that link as its first element.
    Result<LinkViews> describe(kafka::DescribeLinksRequest request,
                               Duration at_most = EventRunner::kForever) {
        request.name = x_task.name;
        const auto answer = std::make_shared<std::optional<Result<LinkViews>>>();
        kafka::describe_links(x_session.cluster(), std::move(request),
                              [answer](Result<LinkViews> links) { *answer = std::move(links); });
        if (!x_runner.run_until([&answer] { return answer->has_value(); }, at_most)) {
            return fail(Errc::timed_out, "the controller does not answer");
        }
        LinkViews links = TRY(std::move(**answer));
        if (links.empty() && !x_task.name.empty()) {
            return fail(Errc::not_found, fmt::format("there is no link {}", x_task.name));
        }
        return links;
    }

    // Looks at the links until the judge is content. Errors: timed_out after `limit`; conflict if
    // waiting is in vain; connection_lost if no controller answers for a long time.
    Status wait(const Judge& judge, std::optional<Duration> limit) {
        const Instant began = x_runner.loop().now();
        const Instant end = began + limit.value_or(EventRunner::kForever);
        Instant answered = began;
        Instant hopeful = began;
        Instant shown_at = began - kProgressPause + kLookPause;
        std::string shown;
        while (true) {
            const auto links = describe({}, std::max(end - x_runner.loop().now(), kDoubtTime));
            const Instant now = x_runner.loop().now();
            const WaitVerdict verdict = links ? judge(*links) : verdict_on(links.error());
            if (verdict.kind == WaitVerdict::done) {
                return {};
            }
            answered = links ? now : answered;
            hopeful = verdict.kind == WaitVerdict::waiting ? now : hopeful;
            if (now - hopeful >= kDoubtTime) {
                return fail(Errc::conflict, verdict.text);
            }
            if (now - answered >= kSilenceMax) {
                return fail(Errc::connection_lost, verdict.text);
            }
            if (now >= end) {
                return fail(Errc::timed_out, fmt::format("not done after {:.0f} s: {}",
                                                         seconds_of(end - began), verdict.text));
            }
            if (verdict.text != shown && now - shown_at >= kProgressPause) {
                fmt::print(stderr, "{:6.1f} s  {}\n", seconds_of(now - began), verdict.text);
                shown = verdict.text;
                shown_at = now;
            }
            x_runner.run_until([] { return false; }, kLookPause);
        }
    }

    static WaitVerdict verdict_on(const Error& error) {
        const bool may_pass = error.code == Errc::timed_out || error.code == Errc::connection_lost;
        return {may_pass ? WaitVerdict::waiting : WaitVerdict::stuck,
                unicode::visible(error.message)};
    }

    Status create(const LinkSettings& settings) {
        const kafka::LinkChange change = TRY(alter(LinkAction::create, settings));
        if (change.has_raised_level) {
            fmt::print(
                "Raised the feature level millrace.link.version to 1. Brokers without links get no "
                "partitions until it is lowered.\n");
        }
        print_flushed("Created link {}.\n", x_task.name);
        if (!settings.contains(kafka::link_setting::kGroups)) {
            fmt::print("No offsets of groups are copied, because --groups was not given.\n");
        }
        return show_topics(change);
    }

    Status update(const LinkSettings& settings) {
        const LinkViews before = TRY(describe({}));
        const kafka::LinkChange change = TRY(alter(LinkAction::update, settings));
        print_flushed("Updated link {}.\n", x_task.name);
        std::vector<std::string> dropped;
        for (const kafka::LinkSetting& setting : before.front().settings) {
            if (!settings.contains(setting.name)) {
                dropped.push_back(setting.name);
            }
        }
        if (!dropped.empty()) {
            warn_of("an update replaces all settings, so these are no longer set: {}",
                    fmt::to_string(fmt::join(dropped, ", ")));
        }
        return show_topics(change);
    }

    // It waits for the topics, so that a command that follows at once does not miss them.
    Status show_topics(const kafka::LinkChange& change) {
        const std::vector<std::string>& topics = change.topics;
        if (topics.empty()) {
            warn_of("no topic of the source matches the pattern yet");
            return {};
        }
        const Status created =
            wait([&](const LinkViews& links) { return await_topics(links.front(), topics); },
                 kTopicsTime);
        if (!created) {
            warn_of("the link goes on creating its topics: {}", created.error().message);
        }
        fmt::print("It copies {}: {}\n'millrace link status {}' shows the progress.\n",
                   counted(std::ssize(topics), "topic"), some_names(topics),
                   x_task.name + x_selector);
        return {};
    }

    Status status() {
        const kafka::DescribeLinksRequest request{.with_partitions = x_task.shows_partitions};
        LinkViews links = TRY(describe(request));
        Status waited;
        if (x_task.waits) {
            waited = wait(await_no_lag, x_task.timeout);
            if (!waited && waited.error().code == Errc::connection_lost) {
                return waited;
            }
            links = TRY(describe(request));
        }
        if (x_task.prints_json) {
            fmt::print("{}", links_json(links));
        } else if (links.empty()) {
            fmt::print("This cluster has no links.\n");
        } else {
            const auto text = [this](const LinkView& link) {
                return link_status_text(link, x_task.shows_partitions);
            };
            fmt::print("{}", fmt::join(to_vector<std::string>(links, text), "\n"));
        }
        return waited;
    }

    Status order(LinkAction action, std::string_view done) {
        const kafka::LinkChange change = TRY(alter(action));
        if (x_task.topics.empty()) {
            fmt::print("{} link {}.\n", done, x_task.name);
        } else {
            fmt::print("{} {}\n", done, topics_text(change.topics));
        }
        return {};
    }

    Status detach() {
        const kafka::LinkChange change = TRY(alter(LinkAction::detach));
        const LinkView link = TRY(describe({})).front();
        CutOverGoal goal = goal_of(change, kafka::LinkState::failed_over);
        const auto listed = to_set<std::string>(link.topics, &LinkView::Topic::name);
        std::erase_if(goal.topics, [&](const std::string& name) { return !listed.contains(name); });
        TRY(finish_cut_over(goal));
        fmt::print("Detached {}\n", topics_text(change.topics));
        return {};
    }

    Status remove() {
        const LinkView link = TRY(describe({})).front();
        for (const LinkView::Topic& topic : link.topics) {
            if (topic.late_records > 0) {
                warn_of("the source has {} of {} beyond the cut-over",
                        counted(topic.late_records, "offset"), topic.name);
            }
        }
        return order(LinkAction::remove, "Deleted");
    }

    Status check() {
        const LinkView link = TRY(describe({.with_check = true})).front();
        fmt::print("{}", findings_text(link));
        const auto blocking =
            std::ranges::count(link.findings, true, &LinkView::Finding::is_blocking);
        if (blocking > 0) {
            return invalid("a promotion of link {} cannot complete, because of {}", x_task.name,
                           counted(blocking, "blocking finding"));
        }
        fmt::print("Nothing blocks a promotion of link {}.\n", x_task.name);
        return {};
    }

    // The controller decides what prevents a promotion: a finding may be about other topics.
    Status promote() {
        const LinkView before = TRY(describe({.with_check = true})).front();
        fmt::print(stderr, "{}", findings_text(before));
        CutOverGoal goal = goal_of(TRY(alter(LinkAction::promote)), kafka::LinkState::promoted);
        goal.failed_over_before = topics_in_state(before, kafka::LinkState::failed_over);
        goal.failed_over_before.merge(topics_in_state(before, kafka::LinkState::failing_over));
        print_flushed(
            "The promotion completes when the producers and consumers at the source have stopped.\n"
            "Ctrl-C ends only the waiting; 'millrace link resume {}' calls the promotion off.\n",
            x_task.name + x_selector);
        const std::vector<std::string> topics = TRY(finish_cut_over(goal));
        fmt::print("Promoted {}\n{}", topics_text(topics),
                   topics.empty() ? "" : "Clients can move to this cluster now.\n");
        return {};
    }

    Status failover() {
        const std::vector<std::string> topics = TRY(finish_cut_over(
            goal_of(TRY(alter(LinkAction::failover)), kafka::LinkState::failed_over)));
        print_flushed("Failed over {}\n", topics_text(topics));
        if (!topics.empty()) {
            const LinkViews links = TRY(describe({.with_partitions = true}));
            fmt::print("{}Clients can move to this cluster now. Restart transactional producers.\n",
                       failover_text(links.front(), topics));
            for (const auto& problem : links.front().problems) {
                if (problem.kind == "groups") {
                    warn_of("{}", unicode::visible(problem.message));
                }
            }
        }
        return {};
    }

    CutOverGoal goal_of(const kafka::LinkChange& change, kafka::LinkState state) const {
        return {.state = state,
                .topics = to_set<std::string>(change.topics),
                .is_whole_link = x_task.topics.empty()};
    }

    // Returns the topics that have the state of the goal.
    Result<std::vector<std::string>> finish_cut_over(const CutOverGoal& goal) {
        LinkView last;
        const Status waited = wait(
            [&](const LinkViews& links) {
                last = links.front();
                return await_cut_over(last, goal);
            },
            x_task.timeout);
        if (waited) {
            auto topics = to_vector<std::string>(topics_in_state(last, goal.state));
            std::erase_if(topics, [&goal](const std::string& name) { return !goal.covers(name); });
            return topics;
        }
        fmt::print(stderr, "{}", problems_text(last));
        if (waited.error().code == Errc::conflict) {
            return fail(waited.error());
        }
        return invalid("{}. The brokers go on; repeat the command to wait again",
                       waited.error().message);
    }

    // "2 topics of link old: a, b".
    std::string topics_text(const std::vector<std::string>& topics) const {
        return fmt::format("{} of link {}{}{}", counted(std::ssize(topics), "topic"), x_task.name,
                           topics.empty() ? "." : ": ", some_names(topics));
    }

    AdminSession& x_session;
    EventRunner& x_runner;
    const LinkTask& x_task;
    std::string x_selector;  // makes a suggested command address the same cluster
};

Status run_link_task(const Options& options, const LinkTask& task) {
    const LinkSettings settings =
        task.settings.empty() ? LinkSettings() : TRY(complete_settings(task));
    const auto session = TRY(AdminSession::open(options));
    return LinkCommand(*session, task, typed_selector(options)).run(settings);
}

}  // namespace

int cluster_link(const Invocation& invocation) {
    const auto options = read_options(link_usage(), invocation);
    if (!options) {
        return options.error();
    }
    const Result<LinkTask> task = link_task_of(*options);
    if (!task) {
        return misuse_error(invocation, task.error().message);
    }
    const Status done = run_link_task(*options, *task);
    std::fflush(stdout);
    return done ? exit_ok : failure(invocation, unicode::visible(done.error().message));
}

}  // namespace millrace::cli
