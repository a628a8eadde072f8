// Tells a follower whether the records that its leader lacks were given up by an unclean election.
#pragma once

#include <functional>
#include <string>

#include "broker/metadata/metadata_cache.h"
#include "broker/replica/divergent_tail.h"
#include "broker/server/zk_session.h"

namespace millrace::broker::server {

// The references outlive the result.
replica::ElectionInquiry election_inquiry(
    ZkSession& session, const controller::MetadataCache& metadata,
    std::function<settings::TopicSettings(const std::string&)> settings_of);

}  // namespace millrace::broker::server
