#include "broker/link/control/link_setup.h"

#include <fmt/format.h>

#include <algorithm>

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

std::string_view pattern_of(const LinkStatus& link) {
    const auto found =
        std::ranges::find(link.settings, kafka::link_setting::kTopics, &kafka::LinkSetting::name);
    return found == link.settings.end() || !found->value ? std::string_view() : *found->value;
}

}  // namespace

struct LinkSetup::Trial {
    std::string name;
    bool is_update = false;
    SettingMap plain;
    LinkSettings settings;
    LinkRecord record = {};
    std::unique_ptr<mirror::SourceClient> client = nullptr;
    mirror::SourceMetadata source = {};
    std::vector<std::string> topics = {};
};

Result<std::unique_ptr<LinkSetup::Trial>> LinkSetup::prepare(
    const kafka::AlterLinkRequest& request) const {
    TRY(check_link_name(request.name));
    SettingMap plain;
    for (const kafka::LinkSetting& setting : request.settings) {
        if (setting.value && !plain.emplace(setting.name, *setting.value).second) {
            return refuse_link(fmt::format("{:.100}: the request has it twice", setting.name));
        }
    }
    LinkSettings settings = TRY(read_link_settings(plain));
    const settings::BrokerConfig& config = x_controls.services.config;
    TRY(check_reaches_no_file(plain, config.values().link_keytab_dir));
    const bool is_update = request.action == std::to_underlying(kafka::LinkAction::update);
    const auto present = x_controls.store.value().find(request.name);
    const bool exists = present != x_controls.store.value().end();
    if (is_update && !exists) {
        return fail(Errc::not_found, fmt::format("there is no link {}", request.name));
    }
    if (!is_update && exists) {
        const auto stored = decrypt_secrets(config.in_force(), present->second.settings);
        if (stored && stored->values == plain && !present->second.is_closed()) {
            return nullptr;
        }
        return refuse_link(
            fmt::format("the link {} exists already{}", request.name,
                        present->second.is_closed()
                            ? " and has ended; delete it first, or choose another name"
                            : " with other settings; millrace link update changes them"));
    }
    if (!x_trials.is_free()) {
        return fail(Errc::busy, "too many links are being tried at this time");
    }
    LinkRecord record{.settings = TRY(encrypt_secrets(config.in_force(), plain))};
    return std::make_unique<Trial>(request.name, is_update, std::move(plain), std::move(settings),
                                   std::move(record));
}

OrderJob LinkSetup::run(const kafka::AlterLinkRequest& request, const events::Asker& by) {
    const std::unique_ptr<Trial> trial = CO_TRY(prepare(request));
    if (trial == nullptr) {
        const std::vector<MirrorTopic> topics = topics_of(x_controls, request.name);
        co_return to_vector<std::string>(topics, &MirrorTopic::name);
    }
    const auto turn = co_await x_trials.take();
    const Status fits = co_await ask_source(*trial);
    CO_TRY(co_await jobs::next_turn(x_controls.runtime.loop));  // the trial's client may be calling
    if (!fits) {
        co_return refuse_link(fits.error().message);
    }
    CO_TRY(co_await store(*trial));
    x_controls.services.events.emit({trial->is_update ? kLinkUpdated : kLinkCreated,
                                     events::of_cluster("link " + trial->name),
                                     trial->is_update ? "its settings are replaced" : "created",
                                     fmt::format("it copies {} topics from the cluster {}",
                                                 trial->topics.size(), trial->source.cluster_id),
                                     "", by});
    co_return trial->topics;
}

Job<> LinkSetup::ask_source(Trial& trial) const {
    const mirror::Source source = CO_TRY(co_await Future<mirror::Source>([&](const auto& done) {
        open_source(x_controls.runtime, x_controls.services.config, trial.plain, "", done);
    }));
    kafka::ClientOptions options = source.client;
    options.connect_timeout = std::min(options.connect_timeout, kTrialTimeout);
    options.request_timeout = std::min(options.request_timeout, kTrialTimeout);
    trial.client =
        std::make_unique<mirror::SourceClient>(x_controls.runtime, source.bootstrap, options);
    auto metadata = co_await Future<mirror::SourceMetadata>(
        [&](const auto& done) { trial.client->ask_metadata(std::nullopt, done); });
    trial.source = CO_TRY(with_context(
        "cannot use the source " + trial.settings.source.front().to_string(), std::move(metadata)));
    if (trial.source.cluster_id == x_controls.services.cluster_id) {
        co_return refuse_link("the source is this cluster itself: both have the cluster id " +
                              trial.source.cluster_id);
    }
    const auto links = CO_TRY(co_await ask_source_links(*trial.client, trial.settings.is_reverse));
    CO_TRY(judge(trial, links));
    // A full disk must not keep a link from getting a new address or password.
    const std::string key(kafka::link_setting::kTopics);
    const LinkRecord* present = find_value(x_controls.store.value(), trial.name);
    if (present != nullptr && value_or(present->settings, key, "") == trial.plain.at(key)) {
        co_return {};
    }
    co_return co_await check_link_room(x_controls, *trial.client, trial.source, trial.settings,
                                       trial.topics);
}

Status LinkSetup::judge(Trial& trial, const SourceLinks& source_links) const {
    const api::Services& services = x_controls.services;
    if (trial.source.cluster_id.empty() || trial.source.cluster_id.size() > kClusterIdBytesMax) {
        return refuse_link("the source has no usable cluster id");
    }
    std::vector<std::string>& upstream = trial.record.upstream = {trial.source.cluster_id};
    const TopicChoice choice =
        choose_topics(trial.name, trial.settings, trial.source, source_links,
                      {services.cluster_id, services.metadata, x_controls.records});
    if (!choice.refusals.empty()) {
        return refuse_link(summary_of(choice.refusals));
    }
    for (const LinkStatus& link : source_links) {
        if (leads_back(link, services.cluster_id) && choice.reversed.empty() &&
            pattern_of(link) == trial.plain.at(std::string(kafka::link_setting::kTopics))) {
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
    trial.topics = choice.created;
    for (const TopicChoice::Reversal& reversal : choice.reversed) {
        trial.topics.push_back(reversal.name);
    }
    for (const MirrorTopic& topic : topics_of(x_controls, trial.name)) {
        trial.topics.push_back(topic.name);
    }
    std::ranges::sort(trial.topics);
    return {};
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
    const auto edit = [name = trial.name, record = trial.record,
                       is_update = trial.is_update](LinkRecords& links) -> Status {
        const auto present = links.find(name);
        if (is_update != (present != links.end())) {
            return fail(Errc::busy, "the link was created or deleted meanwhile");
        }
        if (!is_update && links.size() >= kLinksMax) {
            return refuse_link(fmt::format("a cluster has at most {} links", kLinksMax));
        }
        if (is_update && present->second.source_id() != record.source_id()) {
            return refuse_link(
                fmt::format("the new source is the cluster {}, and the link copies "
                            "the cluster {}; create another link",
                            record.source_id(), present->second.source_id()));
        }
        links[name].settings = record.settings;
        links[name].upstream = record.upstream;
        return {};
    };
    co_return co_await x_controls.change_links(edit);
}

}  // namespace millrace::broker::link
