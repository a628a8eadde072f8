#include "broker/link/control/link_service.h"

#include <fmt/format.h>

#include "broker/drivers/share_service.h"
#include "broker/link/control/link_control.h"
#include "broker/link/partition/seal.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/log.h"

namespace millrace::broker::link {
namespace {

using kafka::ErrorCode;

constexpr std::size_t kOpenRequestsMax = 1000;
constexpr std::size_t kMessageBytesMax = 4000;

ErrorCode code_for(const Error& error) {
    return error.code == Errc::not_found       ? ErrorCode::resource_not_found
           : error.code == Errc::unsupported   ? ErrorCode::feature_update_failed
           : error.code == Errc::busy          ? ErrorCode::request_timed_out
           : error.code == Errc::shutting_down ? ErrorCode::not_controller
                                               : ErrorCode::invalid_request;
}

template <class Response>
Response refusal_for(const Error& error) {
    return {.error_code = std::to_underlying(code_for(error)),
            .error_message = error.message.substr(0, kMessageBytesMax)};
}

class BrokerLinks final : public LinkService {
 public:
    BrokerLinks(const api::Peers& peers, api::Services& services, const Znodes& znodes, Hooks hooks)
        : x_peers(peers),
          x_services(services),
          x_hooks(std::move(hooks)),
          x_mirrors(peers.runtime, services.replicas,
                    [&services](const std::string& topic) {
                        return services.metadata.partition_count(topic);
                    }),
          x_znodes(znodes),
          x_store(znodes, links_format(), [this] { links_changed(); }),
          x_sources(peers.runtime, services.config,
                    [this](const std::string& name) { source_changed(name); }) {
        services.features.add(
            {.feature = kafka::Feature::link,
             .report = [this](kafka::Dependents& out) { report_dependents(out); }});
    }

    void attach() override { x_store.attach(); }
    void detach() override {
        resign();
        x_store.detach();
    }
    void stop() override {
        x_is_stopped = true;
        x_mirrors.stop();
    }

    void controller_changed() override {
        if (x_control != nullptr ? !can_manage() : !x_store.value().empty()) {
            x_services.loop.post(x_life.guard([this] {
                if (!can_manage()) {
                    resign();
                }
                (void)control();
            }));
        }
    }

    void settings_changed(const std::string& topic, const std::function<void()>& apply) override {
        const std::string* stored = stored_record(topic);
        const bool was_mirror = x_mirrors.records().contains(topic);
        if (stored == nullptr) {
            x_mirrors.set_record(topic, nullptr);
        } else if (auto record = mirror::decode_mirror(*stored)) {
            x_mirrors.set_record(topic, std::make_shared<mirror::MirrorRecord>(*std::move(record)));
        } else {
            log_error("link",
                      "{} of the topic {} cannot be read: {}; the topic {} until it is corrected",
                      settings::kMirrorSetting, topic, record.error().message,
                      was_mirror ? "stays as it is" : "takes no writes");
        }
        apply();
        if (was_mirror || stored != nullptr) {
            x_mirrors.review(topic);
        }
    }

    void set_role(const std::string& topic, log::LogConfig& config) const override {
        config.mirror = role_of(topic);
        const auto found = x_mirrors.records().find(topic);
        if (found != x_mirrors.records().end() && !found->second->released.empty()) {
            config.released = {found->second, &found->second->released};
        }
    }

    log::MirrorRole role_of(const std::string& topic) const {
        if (stored_record(topic) == nullptr) {
            return log::MirrorRole::none;
        }
        const auto record = value_or(x_mirrors.records(), topic, {});
        return record == nullptr ? log::MirrorRole::read_only : record->role();
    }

    std::int32_t epoch_floor(const std::string& topic) const override {
        const auto record = value_or(x_mirrors.records(), topic, {});
        return record == nullptr || stored_record(topic) == nullptr ? 0 : record->epoch_floor;
    }

    std::int64_t copy_end(const std::string& topic, std::int32_t partition) const override {
        const auto record = value_or(x_mirrors.records(), topic, {});
        const bool is_final = record != nullptr && (record->phase == mirror::Phase::promoted ||
                                                    record->released.contains(partition));
        return is_final ? value_or(record->cut_overs, partition, {INT64_MAX}).offset : INT64_MAX;
    }

    std::int64_t owed_limit(const std::string& topic, std::int32_t partition) const override {
        const auto record = value_or(x_mirrors.records(), topic, {});
        const bool owes = record != nullptr && record->owes_limits;
        return owes ? value_or(record->cut_overs, partition, {INT64_MAX}).offset : INT64_MAX;
    }

    // A load would store the new leader epoch, so older state is first read in its own epoch.
    void submit(share_state::Request request, api::ShareStateClient::Done done) override {
        using enum share_state::Operation;
        api::ShareStateClient& client = x_services.share.client();
        const auto own = request.operation == read ? owed_cut_over(request.key) : std::nullopt;
        if (!own || request.state.leader_epoch < own->epoch) {
            return client.submit(std::move(request), std::move(done));
        }
        const auto load = [=, &client, end = own->start_offset](const share_state::Outcome& old) {
            const bool waits =
                old.error != ErrorCode::none || old.state.start_offset > end ||
                (!old.state.batches.empty() && old.state.batches.back().last_offset >= end);
            waits ? done({ErrorCode::coordinator_not_available}) : client.submit(request, done);
        };
        client.submit({summarize, request.key}, [=, &client, floor = own->epoch](const auto& got) {
            const bool is_old = got.state.start_offset >= 0 && got.state.leader_epoch < floor;
            is_old ? client.submit({read, request.key, got.state}, load) : load({got.error});
        });
    }

    bool is_mirror(const std::string& topic) const override {
        return role_of(topic) != log::MirrorRole::none;
    }

    bool keeps_log_start(const std::string& topic) const override {
        const auto record = value_or(x_mirrors.records(), topic, {});
        const auto* link = record == nullptr ? nullptr : find_value(x_store.value(), record->link);
        return link != nullptr && !follows_log_start(link->settings).value_or(false);
    }

    std::optional<std::int64_t> truncation_since(const kafka::TopicPartition& at,
                                                 std::int32_t epoch) const override {
        const auto record = value_or(x_mirrors.records(), at.topic, {});
        const auto* last =
            record == nullptr ? nullptr : find_value(record->truncations, at.partition.value());
        return last != nullptr && epoch < last->next_epoch &&
                       last->offset < mirror::Rewind::kNoOffset
                   ? std::optional(last->offset)
                   : std::nullopt;
    }

    void leader_changed(replica::Partition& partition) override {
        x_mirrors.leader_changed(partition);
    }

    // Nobody announces that the settings of a deleted topic are gone.
    kafka::ReportMirrorsResponse report() override {
        kafka::ReportMirrorsResponse response = x_mirrors.report();
        for (auto& topic : response.topics) {
            if (const controller::CachedTopic* known = x_services.metadata.topic(topic.name)) {
                topic.topic_id = known->id;
            } else if (stored_record(topic.name) == nullptr) {
                x_mirrors.set_record(topic.name, nullptr);
                x_mirrors.review(topic.name);
            }
        }
        return response;
    }

    void alter(kafka::AlterLinkRequest request, const events::Asker& by,
               std::function<void(kafka::AlterLinkResponse)> then) override {
        serve([&](LinkControl& links) { return links.alter(std::move(request), by); }, then);
    }

    void describe(const kafka::DescribeLinksRequest& request,
                  std::function<void(kafka::DescribeLinksResponse)> then) override {
        serve([&](LinkControl& links) { return links.describe(request); }, then);
    }

    std::vector<LinkStatus> snapshot(bool with_partitions) const override {
        return x_control == nullptr ? std::vector<LinkStatus>()
                                    : x_control->snapshot(with_partitions);
    }

 private:
    // Where this cluster's records begin. The epoch of a cut-over may arrive before its record.
    std::optional<log::EpochStart> owed_cut_over(const share_state::Key& key) const {
        const std::string* topic = x_services.metadata.topic_name(key.topic_id);
        const auto record = topic == nullptr ? nullptr : value_or(x_mirrors.records(), *topic, {});
        const kafka::PartitionId index(key.partition);
        const auto* led = record == nullptr ? nullptr : x_services.replicas.find({*topic, index});
        if (led == nullptr || record->link == mirror::kDeletedLink ||
            (!record->owes_limits && (record->phase == mirror::Phase::promoted ||
                                      record->released.contains(key.partition)))) {
            return std::nullopt;
        }
        const auto floor = record->epoch_floor + (record->fetches() ? mirror::kEpochLead : 0);
        const auto copy =
            mirror::end_of_copy(led->log().epochs(), led->log().log_end_offset(), {}, floor);
        return log::EpochStart{floor, copy.offset};
    }

    const std::string* stored_record(const std::string& topic) const {
        const auto& config = x_services.cluster.config_of(controller::paths::topic_entity(topic));
        return find_value(config, std::string(settings::kMirrorSetting));
    }

    bool can_manage() const {
        return !x_is_stopped && x_store.is_attached() &&
               server::is_informed_controller(x_services) &&
               (x_control == nullptr || !x_control->is_deposed());
    }

    // It may run inside a job of the links, so it leaves resigning to controller_changed.
    Result<LinkControl*> control() {
        if (!can_manage()) {
            return fail(Errc::shutting_down, "this broker is not the controller");
        }
        TRY(Status(x_store.status()));
        if (x_open.size() >= kOpenRequestsMax) {
            return fail(Errc::busy, "too many requests about links are waiting");
        }
        if (x_control == nullptr) {
            x_control =
                std::make_unique<LinkControl>(x_peers, x_services, x_znodes, x_mirrors.records(),
                                              x_store, x_sources, x_hooks.check_epoch_floor);
        }
        return x_control.get();
    }

    void resign() {
        x_jobs.clear();
        x_control.reset();
        for (const auto& [number, refuse] : std::exchange(x_open, {})) {
            refuse({Errc::shutting_down, "this broker is no longer the controller"});
        }
    }

    // Answers with the result of a job. resign answers if it ends the job.
    template <class Response>
    void serve(const auto& make_job, const std::function<void(Response)>& then) {
        const Result<LinkControl*> found = control();
        if (!found) {
            then(refusal_for<Response>(found.error()));
            return;
        }
        x_open[++x_requests] = [then](const Error& why) { then(refusal_for<Response>(why)); };
        x_jobs.start(make_job(**found), [this, number = x_requests, then](Result<Response> result) {
            x_open.erase(number);
            then(result ? *std::move(result) : refusal_for<Response>(result.error()));
        });
    }

    void links_changed() {
        if (x_store.has_existed()) {
            x_hooks.on_used();
        }
        x_sources.follow(x_store.value());
        if (x_control != nullptr) {
            x_control->links_changed();
        }
        controller_changed();
    }

    void source_changed(const std::string& name) {
        const auto link = x_sources.all().find(name);
        if (x_is_stopped || link == x_sources.all().end()) {
            x_mirrors.remove_link(name);
        } else {
            x_mirrors.set_source(
                name, link->second.record.is_paused ? fail(Errc::busy, "") : link->second.source);
        }
        if (x_control != nullptr) {
            x_control->links_changed();
        }
    }

    void report_dependents(kafka::Dependents& out) const {
        if (!x_services.cluster.is_controller()) {
            return;
        }
        if (!x_store.status()) {
            out.unknown.add(x_store.status().error().message);
        }
        for (const auto& [name, link] : x_store.value()) {
            out.clients.add(fmt::format("the link {} exists", name));
        }
        for (const auto& [topic, record] : x_mirrors.records()) {
            if (!x_store.value().contains(record->link) && record->link != mirror::kDeletedLink &&
                stored_record(topic) != nullptr) {
                out.clients.add(
                    fmt::format("the topic {} belongs to the link {}, which is gone; "
                                "create that link again, or delete the topic",
                                topic, record->link));
            }
        }
    }

    api::Peers x_peers;
    api::Services& x_services;
    Hooks x_hooks;
    mirror::MirrorSet x_mirrors;
    Znodes x_znodes;
    LinkStore x_store;
    LinkSources x_sources;
    std::unique_ptr<LinkControl> x_control;  // null unless this broker is the controller
    std::map<std::uint64_t, std::function<void(const Error&)>> x_open;  // requests, by their number
    std::uint64_t x_requests = 0;
    jobs::Jobs x_jobs;
    bool x_is_stopped = false;
    runtime::Life x_life;
};

}  // namespace

std::unique_ptr<LinkService> LinkService::make(const api::Peers& peers, api::Services& services,
                                               const Znodes& znodes, Hooks hooks) {
    return std::make_unique<BrokerLinks>(peers, services, znodes, std::move(hooks));
}

}  // namespace millrace::broker::link
