// The znode paths::kLinks, and its children that say what each link has made.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/link/model/link_settings.h"
#include "lib/base/bytes.h"

namespace millrace::broker::link {

// What has been ordered for all topics of a link.
enum class LinkPhase : std::uint8_t {
    open,
    promoting,  // it still follows new topics
    promoted,
    failed_over
};

struct LinkRecord {
    SettingMap settings;  // secrets are encrypted
    // The id of the source, and then those of the clusters from which the source copies.
    std::vector<std::string> upstream;
    bool is_paused = false;
    LinkPhase phase = LinkPhase::open;
    // The topics that have left the link while it was open. Only an order brings them back.
    std::set<std::string> detached = {};

    const std::string& source_id() const { return upstream.front(); }
    bool is_closed() const { return phase >= LinkPhase::promoted; }
    bool operator==(const LinkRecord&) const = default;
};

using LinkRecords = std::map<std::string, LinkRecord, std::less<>>;

Bytes encode(const LinkRecords& links);
// Errors: malformed; unsupported for a version of a later release.
Result<LinkRecords> decode_links(BytesView json);

// The keys of the ACLs or quotas that both clusters last had, which the link may change and delete.
using Made = std::set<std::string>;

Bytes encode(const Made& made);
// Errors: as above.
Result<Made> decode_made(BytesView json);

}  // namespace millrace::broker::link
