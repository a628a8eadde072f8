// Follows the topics and partitions of the source: it creates them here, or attaches those that
// need no order for that.
#pragma once

#include "broker/link/copy/attachment.h"
#include "broker/link/copy/settings_copy.h"

namespace millrace::broker::link {

// Gives no links for a source that has none or does not show them. Other failures count only
// with_partitions, which a comparison needs.
Job<SourceLinks> ask_source_links(mirror::SourceClient& source, bool with_partitions);

class TopicCopy {
 public:
    TopicCopy(LinkContext& link, SettingsCopy& settings) : x_link(link), x_settings(settings) {}

    // Reads the source's metadata into the context.
    Job<> read_metadata();
    // Makes the changes that this metadata asks for.
    Job<> run();
    // What the source was last seen with, and is not here yet. It is empty if nothing is missing.
    // Unless is_whole is set, only the schemas count, which every topic may need.
    std::string missing(bool is_whole = true) const;
    // The same for topics that match and cannot be copied.
    std::string refused(bool is_whole = true) const;
    // Why the source's schemas are not copied, although no order has left them out.
    std::string schemas_problem() const;
    // Whether the last round has made a change, which the next one should check.
    bool has_changed() const { return x_has_changed; }

 private:
    TopicChoice choose(const SourceLinks& source_links) const;
    Future<> add_partitions();
    Job<> take_topics();
    Job<> create_with_settings(std::vector<std::string> names);
    Job<> drop_positions(const std::vector<std::string>& names);
    Future<> create(const std::vector<std::string>& names, const SettingsCopy::ByTopic& settings);
    Job<> try_schemas(TopicChoice& choice);
    Job<> attach_unasked(std::vector<Attachment> topics);
    std::int16_t replication_factor(const mirror::SourceMetadata::Topic& theirs) const;

    LinkContext& x_link;
    SettingsCopy& x_settings;
    SettingsWait x_settings_wait;
    SourceLinks x_source_links;  // the last that were read
    Status x_schemas_read;
    bool x_has_changed = false;
};

}  // namespace millrace::broker::link
