#include "broker/link/control/link_setup.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/link/control/link_room.h"
#include "broker/link/model/source_access.h"
#include "broker/link/model/topic_status.h"
#include "lib/base/collections.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kLinksMax = 32;
constexpr std::size_t kUpstreamMax = 64;
constexpr std::size_t kClusterIdBytesMax = 256;
// The client that waits for the answer has a time-out of its own.
constexpr Duration kTrialTimeout = 8s;

constexpr events::Kind kLinkCreated{"link_created", "link", LogLevel::info, events::Weight::audit};
constexpr events::Kind kLinkUpdated{"link_updated", "link", LogLevel::info, events::Weight::audit};

std::unexpected<Error> refuse_link(std::string why) {
    return fail(Errc::invalid_argument, std::move(why));
}

std::vector<std::string> mirrors_of(const Controls& controls, const std::string& link,
                                    const std::vector<std::string>& coming) {
    auto names = to_set<std::string>(coming);
    for (const MirrorTopic& topic : topics_of(controls, link)) {
        if (topic.record->phase < mirror::Phase::stopping) {
            names.insert(topic.name);
        }
    }
    return to_vector<std::string>(names);
}

std::string describe_samples(const std::vector<Attachment>& topics) {
    std::vector<std::string> parts;
    for (const Attachment& topic : topics) {
        for (const auto& [index, found] : topic.partitions) {
            if (found.sampled_from < found.common_end) {
                parts.push_back(
                    fmt::format("{}-{} from offset {}", topic.name, index, found.sampled_from));
            }
        }
    }
    return parts.empty()
               ? ""
               : fmt::format(
                     "Only samples were compared of {}. If neither log began as a copy of the "
                     "other, delete the topic here to have it copied again. ",
                     summary_of(parts));
}

std::string describe_lost_schemas(const std::vector<Attachment>& topics) {
    const Attachment* schemas = find_by(topics, kafka::kSchemasTopic, &Attachment::name);
    return schemas == nullptr || describe_tails({*schemas}).empty()
               ? ""
               : "records here that use a schema which is set aside cannot be decoded; ";
}

std::string describe_unattached(const LinkContext& link) {
    std::vector<std::string> names;
    for (const MirrorTopic& topic : link.unmatched_topics()) {
        names.push_back(topic.name);
    }
    return names.empty() ? ""
                         : fmt::format(
                               "These mirrors are attached to no topic of the source, so they "
                               "stop: {}; millrace link status names the remedies. ",
                               summary_of(names));
}

}  // namespace

struct LinkSetup::Trial {
    const kafka::AlterLinkRequest& request;
    SettingMap plain;
    LinkContext link;
    std::optional<LinkRecord> present;
    std::optional<LinkSettings> old_settings = std::nullopt;  // of an update
    std::set<std::string> recalled = {};                      // see Destination
    TopicChoice choice = {};                                  // only what the request changes
    std::vector<std::string> failures = {};                   // of comparisons
    std::string note = {};
    bool takes_all = sets_aside();  // also the topics that were in the way before an update
    bool adds_schemas = false;      // an attachment takes them only for the sake of other topics

    bool is(kafka::LinkAction action) const { return request.action == std::to_underlying(action); }
    bool sets_aside() const {
        return request.remedy == std::to_underlying(kafka::LinkRemedy::set_aside_tail);
    }
    bool attaches() const {
        return takes_all || link.settings.is_reverse || is(kafka::LinkAction::attach);
    }
    bool may_attach(const std::string& topic) const {
        return attaches() || recalled.contains(topic);
    }
    bool changes_source() const {
        return present && present->source_id() != link.metadata->cluster_id;
    }
    // An update is not refused for a topic that was in the way before it.
    bool concerns(const std::string& topic) const {
        const bool was_asked = old_settings && old_settings->takes_topic(topic) && !takes_all &&
                               (old_settings->is_reverse || !link.settings.is_reverse);
        return recalled.contains(topic) || (!was_asked && !is(kafka::LinkAction::attach));
    }
    bool recalls(const std::string& topic) const;
    void spare_schemas();
};

// A topic that cannot be attached stays live, and so keeps its schemas.
void LinkSetup::Trial::spare_schemas() {
    const auto has_failed = [](const Attachment& topic) { return !topic.failure.empty(); };
    if (adds_schemas && (!failures.empty() || std::ranges::any_of(choice.existing, has_failed))) {
        choice.refusals.erase(std::string(kafka::kSchemasTopic));
        std::erase_if(choice.existing, [&](const Attachment& topic) {
            return topic.name == kafka::kSchemasTopic && !has_failed(topic);
        });
    }
}

// Whether the request looks again at a topic that is, or once was, the link's.
bool LinkSetup::Trial::recalls(const std::string& topic) const {
    const auto record = value_or(link.controls.records, topic, nullptr);
    const bool is_own = record != nullptr && record->link == link.name &&
                        link.controls.services.metadata.topic(topic) != nullptr;
    if (is_own && record->phase < mirror::Phase::stopping) {
        const bool stops_keeping =
            old_settings && !old_settings->follows_log_start && link.settings.follows_log_start;
        const TopicFacts facts = link.facts_of({topic, record});
        const auto stop = facts.first_stop(*record);
        // A refusal also counts the mirrors that may stop before the command is repeated.
        const bool may_stop = takes_all && !sets_aside() && !facts.is_done();
        // A comparison cannot tell whether tombstones are lost.
        return record->fetches() &&
               (!stop || stop->second.cause != mirror::StopCause::tombstones_lost) &&
               (is(kafka::LinkAction::attach) ? stop || may_stop
                                              : stops_keeping || (changes_source() && attaches()));
    }
    return is(kafka::LinkAction::attach) ||
           (old_settings && !old_settings->takes_topic(topic) &&
            link.record.detached.contains(topic) && (!is_own || record->is_failover));
}

Job<std::unique_ptr<LinkSetup::Trial>> LinkSetup::prepare(
    const kafka::AlterLinkRequest& request) const {
    CO_TRY(check_link_name(request.name));
    const auto action = static_cast<kafka::LinkAction>(request.action);
    const settings::BrokerConfig& config = x_controls.services.config;
    const std::optional<LinkRecord> present =
        optional_value(x_controls.store.value(), request.name);
    if (action != kafka::LinkAction::create && !present) {
        co_return fail(Errc::not_found, fmt::format("there is no link {}", request.name));
    }
    SettingMap plain;
    for (const kafka::LinkSetting& setting : request.settings) {
        if (!setting.value || plain.emplace(setting.name, *setting.value).second) {
            continue;
        }
        std::string& begun = plain.at(setting.name);
        if (begun.empty() || begun.size() % kafka::link_setting::kPieceBytes != 0) {
            co_return refuse_link(fmt::format("{:.100}: the request has it twice", setting.name));
        }
        begun += *setting.value;
    }
    if (action == kafka::LinkAction::attach) {
        plain = CO_TRY(co_await x_controls.access.decrypt(present->settings)).values;
    }
    LinkSettings settings = CO_TRY(read_link_settings(plain));
    CO_TRY(check_reaches_no_file(plain, config.values().link_keytab_dir));
    auto trial = std::make_unique<Trial>(
        request, plain,
        LinkContext{x_controls, request.name, present.value_or(LinkRecord()), std::move(settings)},
        present);
    if (action == kafka::LinkAction::create && present) {
        const auto stored = co_await x_controls.access.decrypt(present->settings);
        if (!stored || stored->values != plain || present->is_closed()) {
            co_return refuse_link(fmt::format(
                "the link {} exists already{}", request.name,
                present->is_closed()
                    ? " and has ended; millrace link attach --topics makes it copy again"
                    : " with other settings; millrace link update changes them"));
        }
        if (!trial->attaches()) {
            co_return nullptr;
        }
    } else if (action != kafka::LinkAction::attach) {
        trial->link.record.settings = CO_TRY(co_await x_controls.access.encrypt(plain));
    }
    if (action == kafka::LinkAction::update) {
        trial->old_settings = read_link_settings(present->settings).value_or(trial->link.settings);
    }
    if (!x_trials.is_free()) {
        co_return fail(Errc::busy, "too many links are being tried at this time");
    }
    co_return trial;
}

OrderJob LinkSetup::run(const kafka::AlterLinkRequest& request, const events::Asker& by) {
    const std::unique_ptr<Trial> trial = CO_TRY(co_await prepare(request));
    if (trial == nullptr) {
        co_return kafka::AlterLinkResponse{.topics = mirrors_of(x_controls, request.name, {})};
    }
    const auto turn = co_await x_trials.take();
    const Status fits = co_await ask_source(*trial);
    CO_TRY(co_await jobs::next_turn(x_controls.runtime.loop));  // the trial's client may be calling
    if (!fits) {
        co_return refuse_link(fits.error().message);
    }
    CO_TRY(co_await release_topics(*trial));
    CO_TRY(co_await store(*trial));
    const Status attached =
        co_await attach_topics(trial->link, trial->choice.existing, trial->sets_aside());
    const auto topics = mirrors_of(x_controls, request.name, trial->choice.created);
    x_controls.services.events.emit({trial->present ? kLinkUpdated : kLinkCreated,
                                     events::of_cluster("link " + request.name),
                                     trial->old_settings ? "its settings are replaced"
                                     : trial->present    ? "topics are attached"
                                                         : "created",
                                     fmt::format("it copies {} topics from the cluster {}",
                                                 topics.size(), trial->link.record.source_id()),
                                     "", by});
    CO_TRY(attached);
    trial->note.insert(0, describe_unattached(trial->link));
    if (!trial->failures.empty()) {
        co_return refuse_link(fmt::format("{}; all else is done, so repeat the command later. {}",
                                          summary_of(trial->failures), trial->note));
    }
    co_return kafka::AlterLinkResponse{.topics = topics, .note = trial->note};
}

Job<> LinkSetup::ask_source(Trial& trial) const {
    const mirror::Source source = CO_TRY(co_await x_controls.access.open(trial.plain, ""));
    kafka::ClientOptions options = source.client;
    options.connect_timeout = std::min(options.connect_timeout, kTrialTimeout);
    options.request_timeout = std::min(options.request_timeout, kTrialTimeout);
    LinkContext& link = trial.link;
    link.source =
        std::make_unique<mirror::SourceClient>(x_controls.runtime, source.bootstrap, options);
    auto metadata = co_await Future<mirror::SourceMetadata>(
        [&](const auto& done) { link.source->ask_metadata(std::nullopt, done); });
    link.metadata = CO_TRY(with_context(
        "cannot use the source " + link.settings.source.front().to_string(), std::move(metadata)));
    if (link.metadata->cluster_id == x_controls.services.cluster_id) {
        co_return refuse_link("the source is this cluster itself: both have the cluster id " +
                              link.metadata->cluster_id);
    }
    const auto links = CO_TRY(co_await ask_source_links(*link.source, trial.attaches()));
    CO_TRY(choose(trial, links));
    CO_TRY(co_await compare_topics(link, trial.choice.existing));
    // The refusal has to count all that the same command would cut with --set-aside-tail.
    if (trial.present && std::ranges::any_of(trial.choice.existing, &Attachment::needs_cut) &&
        !std::exchange(trial.takes_all, true)) {
        CO_TRY(choose(trial, links));
        CO_TRY(co_await compare_topics(link, trial.choice.existing));
    }
    trial.spare_schemas();
    CO_TRY(judge_topics(trial));
    CO_TRY(judge_source(trial, links));
    CO_TRY(co_await jobs::next_turn(x_controls.runtime.loop));  // a broker's client may be calling
    co_return co_await check_link_room(link, trial.choice.created);
}

Status LinkSetup::choose(Trial& trial, const SourceLinks& source_links) const {
    const api::Services& services = x_controls.services;
    const LinkContext& link = trial.link;
    trial.recalled = topic_names(link);
    if (trial.is(kafka::LinkAction::attach)) {
        trial.recalled = TRY(names_matching(trial.recalled, trial.request.topics, link.name));
        const auto is_offered = [&](const std::string& name) {
            return link.settings.takes_topic(name) && link.metadata->topics.contains(name);
        };
        if (std::ranges::none_of(trial.recalled, is_offered)) {
            return refuse_link(
                "the source does not show these topics, or the link leaves them out; "
                "millrace link update changes its patterns");
        }
        // The schemas return with the last topic that was cut over. While another one is live
        // here, also by another link to this source, its writers need them.
        const std::string name(kafka::kSchemasTopic);
        const auto stays_live = [&](const MirrorTopic& topic) {
            return topic.record->phase >= mirror::Phase::stopping && topic.name != name &&
                   !(trial.recalled.contains(topic.name) && is_offered(topic.name));
        };
        const bool has_live_topics =
            std::ranges::any_of(x_controls.store.value(), [&](const auto& one) {
                return one.second.source_id() == link.record.source_id() &&
                       std::ranges::any_of(topics_of(x_controls, one.first), stays_live);
            });
        trial.adds_schemas = link.have_schemas_left() && trial.request.topics != name;
        if (trial.adds_schemas && !has_live_topics) {
            trial.recalled.insert(name);
        }
    } else if (link.record.is_closed()) {
        trial.note = "The link has ended; millrace link attach --topics makes it copy again.";
        return {};
    }
    std::erase_if(trial.recalled, [&](const auto& name) { return !trial.recalls(name); });
    // A repetition of the command would take these topics, and cut what no refusal has counted.
    trial.failures.clear();
    for (const auto& [name, record] : link.topics()) {
        if (record->phase >= mirror::Phase::stopping && record->phase != mirror::Phase::promoted &&
            trial.recalled.erase(name) > 0 && link.settings.takes_topic(name)) {
            trial.failures.push_back(
                fmt::format("cannot compare {}: its cut-over is under way", name));
        }
    }
    // Once an update is stored, its repetition no longer looks at the topics that it has added.
    if (trial.old_settings && !trial.failures.empty()) {
        return refuse_link(summary_of(trial.failures) +
                           "; nothing was changed, so repeat the command later");
    }
    TopicChoice& choice = trial.choice =
        choose_topics(link.name, link.settings, *link.metadata, source_links,
                      {services.cluster_id, services.metadata, x_controls.records,
                       link.record.detached, services.loop.wall_now().millis, trial.recalled});
    // The running link sees to the schemas that nobody has named, unless they return to this site.
    const Attachment* schemas = find_by(choice.existing, kafka::kSchemasTopic, &Attachment::name);
    const bool do_schemas_return = schemas != nullptr && schemas->is_reversal && trial.attaches();
    const auto is_ignored = [&](const std::string& name) {
        return !trial.concerns(name) || (link.settings.implies_topic(name) && !do_schemas_return &&
                                         !trial.recalled.contains(name));
    };
    std::erase_if(choice.created, is_ignored);
    std::erase_if(choice.refusals, [&](const auto& one) { return is_ignored(one.first); });
    std::erase_if(choice.existing, [&](const Attachment& topic) {
        return is_ignored(topic.name) ||
               !(trial.may_attach(topic.name) || topic.name == kafka::kSchemasTopic);
    });
    return {};
}

Status LinkSetup::judge_topics(Trial& trial) const {
    TopicChoice& choice = trial.choice;
    std::vector<std::string> heads;
    for (const Attachment& topic : choice.existing) {
        for (const auto& [index, found] : topic.partitions) {
            if (found.head > 0 && topic.failure.empty()) {
                heads.push_back(fmt::format("{} offsets of {}-{}", found.head, topic.name, index));
            }
        }
        if (trial.may_attach(topic.name) || topic.is_empty()) {
            choice.refusals.erase(topic.name);
        }
        if (!topic.failure.empty()) {
            trial.failures.push_back(topic.failure);
        }
    }
    if (!choice.refusals.empty()) {
        return refuse_link(
            summary_of(to_vector<std::string>(choice.refusals | std::views::values)) +
            (trial.attaches()
                 ? ""
                 : "; --exclude-topics leaves a topic out, and --reverse makes an existing one a mirror"));
    }
    std::erase_if(choice.existing, [](const Attachment& topic) { return !topic.failure.empty(); });
    const std::string tails = describe_tails(choice.existing);
    std::string losses = tails.empty() ? "" : fmt::format("set aside {}; ", tails);
    losses += describe_lost_schemas(choice.existing);
    if (!heads.empty()) {
        const std::string old = "old records that the source no longer has: " + summary_of(heads);
        losses += fmt::format("{}delete {}; a link with --keep-log-start keeps them; ",
                              tails.empty() ? "" : "it would also ", old);
        trial.note += fmt::format("It deletes {}. ", old);
    }
    if (!losses.empty() && !trial.sets_aside()) {
        return refuse_link(fmt::format(
            "nothing was changed, because this would {}{}", losses,
            trial.failures.empty() ? "to agree, repeat the command with --set-aside-tail"
                                   : summary_of(trial.failures) +
                                         ", so repeat the command later, or leave that topic out"));
    }
    trial.note += tails.empty() ? "" : fmt::format("It sets aside {}. ", tails);
    trial.note += describe_samples(choice.existing);
    return {};
}

Status LinkSetup::judge_source(Trial& trial, const SourceLinks& source_links) const {
    const api::Services& services = x_controls.services;
    const std::string& source_id = trial.link.metadata->cluster_id;
    if (source_id.empty() || source_id.size() > kClusterIdBytesMax) {
        return refuse_link("the source has no usable cluster id");
    }
    // A restored source has its topic ids, and the leaders find out whether it has lost records.
    const bool is_related = !trial.choice.existing.empty() ||
                            std::ranges::any_of(trial.link.topics(), [&](const MirrorTopic& topic) {
                                return !topic.record->source_topic_id.is_zero() &&
                                       trial.link.at_source(topic) != nullptr;
                            });
    if (trial.changes_source() && !is_related && !trial.link.record.is_closed()) {
        return refuse_link(fmt::format(
            "the new source is the cluster {}, and the link copies the cluster {}; update it with "
            "--reverse to compare the topics that both have, or create another link",
            source_id, trial.present->source_id()));
    }
    std::vector<std::string>& upstream = trial.link.record.upstream = {source_id};
    const std::string key(kafka::link_setting::kTopics);
    const bool is_new_pattern =
        !trial.present || value_or(trial.present->settings, key, "") != trial.plain.at(key);
    for (const LinkStatus& link : source_links) {
        if (leads_back(link, services.cluster_id) && trial.choice.existing.empty() &&
            is_new_pattern &&
            setting_of(link, kafka::link_setting::kTopics) == trial.plain.at(key)) {
            return refuse_link(
                fmt::format("the links would form a circle: the source's link {:.64} "
                            "copies the same topics from this cluster",
                            link.name));
        }
        for (const std::string& id : link.upstream_cluster_ids) {
            if (!has_ended(link.state) && upstream.size() < kUpstreamMax &&
                id.size() <= kClusterIdBytesMax && std::ranges::count(upstream, id) == 0) {
                upstream.push_back(id);
            }
        }
    }
    return {};
}

// The mirrors that an update takes out leave before it is stored, so that it can be repeated.
Job<> LinkSetup::release_topics(Trial& trial) const {
    std::vector<MirrorWriter::Change> writes;
    for (const MirrorTopic& topic : trial.link.topics()) {
        const bool leaves = trial.old_settings && trial.old_settings->takes_topic(topic.name) &&
                            !trial.link.settings.takes_topic(topic.name);
        const bool is_ending = trial.link.record.is_closed() &&
                               trial.is(kafka::LinkAction::attach) &&
                               topic.record->phase < mirror::Phase::stopping;
        if (is_ending || (leaves && topic.record->phase == mirror::Phase::rewinding)) {
            co_return fail(Errc::busy, fmt::format("the logs of {} are being changed", topic.name));
        }
        if (leaves && topic.record->fetches()) {
            writes.push_back({topic.name, topic.record->revision,
                              begin_cut_over(*topic.record, trial.link.facts_of(topic), true)});
        }
    }
    if (!writes.empty()) {
        trial.note += "These topics are detached, and accept writes: " +
                      summary_of(to_vector<std::string>(writes, &MirrorWriter::Change::topic));
    }
    co_return co_await x_controls.writer.write_all(std::move(writes));
}

Job<> LinkSetup::store(const Trial& trial) const {
    // The level may have been raised a moment ago.
    CO_TRY(co_await Future<>([this](const auto& done) {
        x_controls.services.cluster.catch_up_configs([done] { done({}); });
    }));
    if (!x_controls.services.features.has(kafka::Feature::link)) {
        co_return fail(Errc::unsupported, fmt::format("links need the feature level {}=1",
                                                      kafka::info_of(kafka::Feature::link).name));
    }
    const auto edit = [&trial](LinkRecords& links) -> Status {
        if (trial.present.has_value() != links.contains(trial.link.name) ||
            (trial.present && links.at(trial.link.name).phase != trial.present->phase)) {
            return fail(Errc::busy, "the link was created, ended or deleted meanwhile");
        }
        if (!trial.present && links.size() >= kLinksMax) {
            return refuse_link(fmt::format("a cluster has at most {} links", kLinksMax));
        }
        LinkRecord& record = links[trial.link.name];
        if (!trial.present || trial.old_settings) {
            record.settings = trial.link.record.settings;
        }
        record.upstream = trial.link.record.upstream;
        if (record.is_closed() &&
            !(trial.choice.created.empty() && trial.choice.existing.empty())) {
            // Any other topic may have been deleted here since the link has ended.
            std::set<std::string> others = topic_names(trial.link);
            std::erase_if(others,
                          [&](auto& name) { return trial.link.settings.takes_schemas(name); });
            record.detached.merge(others);
            record.phase = LinkPhase::open;
        }
        for (const std::string& topic : trial.choice.created) {
            record.detached.erase(topic);
        }
        if (find_by(trial.choice.existing, kafka::kSchemasTopic, &Attachment::name) != nullptr) {
            record.detached.erase(std::string(kafka::kSchemasTopic));
        }
        return {};
    };
    co_return co_await x_controls.change_links(edit);
}

}  // namespace millrace::broker::link
