#include "broker/link/partition/mirror_set.h"

#include <utility>

namespace millrace::broker::mirror {

MirrorSet::MirrorSet(const runtime::Runtime& runtime, replica::ReplicaSet& replicas,
                     std::function<std::size_t(const std::string&)> partition_count)
    : x_runtime(runtime), x_replicas(replicas), x_partition_count(std::move(partition_count)) {}

MirrorSet::~MirrorSet() = default;

void MirrorSet::set_record(const std::string& topic, std::shared_ptr<const MirrorRecord> record) {
    if (record == nullptr) {
        x_records.erase(topic);
    } else {
        x_records[topic] = std::move(record);
    }
}

void MirrorSet::review(const std::string& topic) {
    for (const replica::Partition* partition : x_replicas.of_topic(topic)) {
        review(partition->id());
    }
}

void MirrorSet::leader_changed(replica::Partition& partition) {
    if (partition.log().config().mirror != log::MirrorRole::none) {
        review(partition.id());
    }
}

void MirrorSet::review(const kafka::TopicPartition& id) {
    replica::Partition* partition = x_replicas.find(id);
    const auto record = x_records.find(id.topic);
    const bool leads =
        !x_is_stopped && partition != nullptr && partition->leads() && !partition->log().failed();
    const bool is_mirror = record != x_records.end() && record->second->phase != Phase::promoted &&
                           !record->second->released.contains(id.partition.value());
    if (const auto known = x_led.find(id); known != x_led.end()) {
        MirrorPartition& mirror = *known->second;
        if (leads && is_mirror && mirror.led() != nullptr &&
            mirror.record().link == record->second->link) {
            const bool is_resumed = mirror.record().resumes != record->second->resumes;
            if (is_resumed || !record->second->fetches()) {
                unfeed(mirror);
            }
            mirror.update(record->second);
            feed(mirror);
            return;
        }
        unfeed(mirror);
        x_led.erase(known);
        if (leads && !is_mirror) {
            partition->log().begin_leader_epoch(partition->leadership().leader_epoch);
        }
    }
    if (leads && is_mirror) {
        const auto on_unled = [this, id] {
            x_runtime.loop.post(x_life.guard([this, id] { review(id); }));
        };
        feed(*(x_led[id] = std::make_unique<MirrorPartition>(x_runtime.loop, x_replicas, *partition,
                                                             record->second, on_unled)));
    }
}

void MirrorSet::feed(MirrorPartition& partition) {
    if (!partition.record().fetches()) {
        return;
    }
    const std::string& name = partition.record().link;
    Link& link = x_links[name];
    if (!link.source) {
        partition.paused();
        partition.set_problem(link.source.error().message);
        return;
    }
    if (link.feed == nullptr) {
        link.feed = std::make_unique<LinkFeed>(
            x_runtime, *link.source, [this, name] { return count_partitions(name); },
            link.copied_bytes);
    }
    link.feed->add(partition);
}

void MirrorSet::unfeed(const MirrorPartition& partition) {
    const auto link = x_links.find(partition.record().link);
    if (link != x_links.end() && link->second.feed != nullptr) {
        link->second.feed->remove(partition.id());
        if (link->second.feed->empty()) {
            link->second.feed.reset();
        }
    }
}

void MirrorSet::set_source(const std::string& link, Result<Source> source) {
    x_links[link].feed.reset();
    x_links[link].source = std::move(source);
    for (const auto& [id, partition] : x_led) {
        if (partition->record().link == link) {
            partition->set_problem("");
            feed(*partition);
        }
    }
}

void MirrorSet::remove_link(const std::string& link) {
    x_links.erase(link);
}

std::size_t MirrorSet::count_partitions(const std::string& link) const {
    std::size_t count = 0;
    for (const auto& [topic, record] : x_records) {
        count += record->link == link && record->fetches() ? x_partition_count(topic) : 0;
    }
    return count;
}

kafka::ReportMirrorsResponse MirrorSet::report() {
    kafka::ReportMirrorsResponse response;
    response.links.emplace_back();  // a nameless link says that no closing record is needed here
    for (const auto& [name, link] : x_links) {
        response.links.push_back({name, link.copied_bytes,
                                  !link.source           ? link.source.error().message
                                  : link.feed != nullptr ? link.feed->problem()
                                                         : ""});
    }
    for (const auto& [name, record] : x_records) {
        auto& topic = response.topics.emplace_back();
        topic.name = name;
        topic.revision = record->revision;
        for (auto at = x_led.lower_bound({name, kafka::PartitionId(0)});
             at != x_led.end() && at->first.topic == name; ++at) {
            if (at->second->led() != nullptr) {
                topic.partitions.push_back(at->second->report());
            }
        }
    }
    return response;
}

void MirrorSet::stop() {
    x_is_stopped = true;
    x_links.clear();
    x_led.clear();
}

}  // namespace millrace::broker::mirror
