// Reads what a cut needs from the coordinators, when their notices show a change.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/cut_draft.h"

namespace millrace::broker::backup {

class MetadataExport {
 public:
    explicit MetadataExport(ControlContext& context) : x_context(context) {}

    // Puts the settings of topics into the draft, and fills its header. Other metadata that have
    // changed are written to the bucket. The draft must be kept after a success, and only then.
    Job<> bring_up_to_date(archive::CutDraft& draft, archive::Backup backup, std::int64_t birth);
    // The next call writes the metadata, unless it finds them intact.
    void forget() {
        x_notices.clear();
        x_sealed.clear();
    }

 private:
    using Nodes = std::map<std::string, Bytes>;

    Job<std::vector<std::int64_t>> read_notices();
    Job<> read_topic(archive::CutDraft& draft, kafka::Uuid id, std::string name,
                     std::set<kafka::Uuid>& gone);
    Job<> read_topics(archive::CutDraft& draft, bool reads_all);
    Job<> read_node(std::string path, Nodes& nodes, std::vector<std::string>& children);
    Job<Nodes> read_nodes();
    Job<> write_nodes(archive::Backup backup, std::int64_t birth, archive::ObjectId before);

    ControlContext& x_context;
    std::vector<std::int64_t> x_notices;  // the zxids of their folders at the last export
    Instant x_read_at{};
    std::string x_fingerprint;
    Bytes x_sealed;  // as last written
    archive::ObjectId x_object;
};

}  // namespace millrace::broker::backup
