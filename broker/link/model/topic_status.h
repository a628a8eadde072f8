// A mirror topic as DescribeLinks shows it. Pure.
#pragma once

#include <optional>
#include <string>

#include "broker/link/model/link_record.h"
#include "broker/link/model/topic_steps.h"

namespace millrace::broker::link {

using LinkStatus = kafka::DescribeLinksResponse::Link;

// The cause, and the commands that go on.
std::string describe_stop(const std::string& link, const std::string& topic,
                          const mirror::Stop& stop);

struct TopicSurroundings {
    const LinkRecord& link;
    std::string awaited_by_drain = {};
    std::string awaited_by_groups = {};
    std::optional<std::int32_t> broker_behind = std::nullopt;  // it has an older record in force
    bool with_partitions = false;
};

// It leaves the topic's id and its late records to the caller.
LinkStatus::Topic topic_status(const std::string& name, const mirror::MirrorRecord& record,
                               const TopicFacts& facts, const TopicSurroundings& around);

// Sets the state and the lag of a link from those of its topics.
void sum_up(LinkStatus& status, const LinkRecord& link, bool knows_all_topics);

}  // namespace millrace::broker::link
