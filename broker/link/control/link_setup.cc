#include "broker/link/control/link_setup.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/link/model/source_access.h"
#include "broker/link/model/topic_status.h"
#include "lib/base/log.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kLinksMax = 32;
constexpr std::size_t kTrialsMax = 8;
constexpr std::size_t kUpstreamMax = 64;
constexpr std::size_t kClusterIdBytesMax = 256;
// The client that waits for the answer has a time-out of its own.
constexpr Duration kTrialTimeout = 8s;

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
    Outcome then = nullptr;
    std::unique_ptr<mirror::SourceClient> client = nullptr;
    mirror::SourceMetadata source = {};
    std::vector<std::string> topics = {};
    runtime::Life life = {};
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
    const auto present = x_controls.store.links().find(request.name);
    const bool exists = present != x_controls.store.links().end();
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
    if (x_trials.size() >= kTrialsMax) {
        return fail(Errc::busy, "too many links are being tried at this time");
    }
    LinkRecord record{.settings = TRY(encrypt_secrets(config.in_force(), plain))};
    return std::make_unique<Trial>(request.name, is_update, std::move(plain), std::move(settings),
                                   std::move(record));
}

void LinkSetup::run(const kafka::AlterLinkRequest& request, const Outcome& then) {
    auto prepared = prepare(request);
    if (!prepared) {
        then(fail(prepared.error()));
        return;
    }
    if (*prepared == nullptr) {
        std::vector<std::string> names;
        for (const MirrorTopic& topic : topics_of(x_controls, request.name)) {
            names.push_back(topic.name);
        }
        then(names);
        return;
    }
    Trial& trial = **prepared;
    trial.then = then;
    x_trials.emplace(&trial, std::move(*prepared));
    open_source(x_controls.runtime, x_controls.services.config, trial.plain, "",
                trial.life.guard([this, &trial](const Result<mirror::Source>& source) {
                    source ? ask_source(trial, *source)
                           : finish(trial, refuse_link(source.error().message));
                }));
}

void LinkSetup::ask_source(Trial& trial, const mirror::Source& source) {
    kafka::ClientOptions options = source.client;
    options.connect_timeout = std::min(options.connect_timeout, kTrialTimeout);
    options.request_timeout = std::min(options.request_timeout, kTrialTimeout);
    trial.client =
        std::make_unique<mirror::SourceClient>(x_controls.runtime, source.bootstrap, options);
    const auto take_links = [this, &trial](const Result<SourceLinks>& links) {
        if (const Status fits = links ? judge(trial, *links) : refuse_link(links.error().message);
            !fits) {
            finish(trial, fits);
            return;
        }
        // The level may have been raised a moment ago.
        x_controls.services.cluster.catch_up_configs(
            trial.life.guard([this, &trial] { store(trial); }));
    };
    trial.client->ask_metadata(std::nullopt, [this, &trial, take_links](const auto& metadata) {
        if (!metadata) {
            finish(trial, refuse_link(fmt::format("cannot use the source {}: {}",
                                                  trial.settings.source.front().to_string(),
                                                  metadata.error().message)));
        } else if (metadata->cluster_id == x_controls.services.cluster_id) {
            finish(trial,
                   refuse_link(fmt::format("the source is this cluster itself: both have the "
                                           "cluster id {}",
                                           metadata->cluster_id)));
        } else {
            trial.source = *metadata;
            ask_source_links(*trial.client, trial.settings.is_reverse, take_links);
        }
    });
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

void LinkSetup::store(Trial& trial) {
    if (!x_controls.services.features.has(kafka::Feature::link)) {
        finish(trial,
               fail(Errc::unsupported, fmt::format("links need the feature level {}=1",
                                                   kafka::info_of(kafka::Feature::link).name)));
        return;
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
    x_controls.store.change(
        edit, trial.life.guard([this, &trial](const Status& stored) { finish(trial, stored); }));
}

// The trial's client may be calling.
void LinkSetup::finish(Trial& trial, const Status& status) {
    if (status) {
        log_info("link", "the link {} copies from the cluster {}", trial.name,
                 trial.source.cluster_id);
    }
    x_controls.runtime.loop.post(trial.life.guard([this, &trial] { x_trials.erase(&trial); }));
    trial.then(status ? Result<std::vector<std::string>>(trial.topics) : fail(status.error()));
}

}  // namespace millrace::broker::link
