// The administrator of a site. Each call runs the world until it has its answer, so that a scenario
// reads as a script. A call is made once, apart from the retries of the client. No fault hits its machine.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lib/kafka/link_terms.h"
#include "tests/sim/link/log_image.h"
#include "tests/sim/link/site.h"

namespace millrace::sim::link {

using LinkStatus = kafka::DescribeLinksResponse::Link;

struct PartitionState {
    std::int32_t leader = -1;
    std::int32_t leader_epoch = -1;
    std::size_t in_sync = 0;
};

class SiteAdmin {
 public:
    // The world and the site outlive it.
    SiteAdmin(World& world, Site& site);

    // The changes may be repeated. A new topic has a replica on each broker.
    Status create_topic(const std::string& topic, std::int32_t partitions);
    Status delete_topic(const std::string& topic);
    Status add_partitions(const std::string& topic, std::int32_t total);
    Status set_topic_setting(const std::string& topic, std::string name, std::string value);
    Status delete_records(const Place& place, std::int64_t below);
    Status elect_uncleanly(const Place& place);
    Status commit(const std::string& group, const Place& place, std::int64_t offset);
    // Writes without a producer id, and returns the offset.
    Result<std::int64_t> write(const Place& place, const Entry& entry);
    Status alter_link(const kafka::AlterLinkRequest& request);

    // The site's only link, with its partitions. Errors: not_found if there is none.
    Result<LinkStatus> link_status();
    std::string describe_link();  // for the report of a failure
    // Those of the topics under test. Errors: busy, if `needs_health` and some replica is not in sync.
    Result<std::map<Place, PartitionState>> partitions(bool needs_health = false);
    Result<std::int32_t> controller();
    Result<std::string> topic_setting(const std::string& topic, const std::string& name);
    Result<LogImage> read(const Place& place);
    Result<std::map<Place, std::int64_t>> offsets_of(const std::string& group);
    // What a consumer is told that validates its position.
    Result<std::int64_t> end_of_epoch(const Place& place, std::int32_t epoch);
    Result<std::int64_t> new_producer_id(std::int32_t broker);

 private:
    template <class T>
    Result<T> await(const std::function<void(std::function<void(Result<T>)>)>& begin);
    // Fails with the first error in the response, unless that is `tolerated`.
    template <class Request>
    Result<kafka::ResponseOf<Request>> ask(const kafka::Target& target, const Request& request,
                                           std::int16_t version, kafka::ErrorCode tolerated = {});
    Result<kafka::MetadataResponse> metadata();
    Result<std::int64_t> list_offset(const Place& place, std::int64_t timestamp,
                                     std::int8_t isolation);

    World& x_world;
    Site& x_site;
    std::string x_name;
    // Of its program, which runs as long as the world.
    runtime::Loop* x_loop = nullptr;
    kafka::ClusterClient* x_cluster = nullptr;
};

}  // namespace millrace::sim::link
