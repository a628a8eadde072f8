// All that the controller does at the source of one link.
#pragma once

#include <map>
#include <memory>

#include "broker/link/copy/chore.h"
#include "broker/link/copy/drain.h"
#include "broker/link/copy/grant_copy.h"

namespace millrace::broker::link {

// The context has a source for as long as this object lives.
class SourceWork {
 public:
    explicit SourceWork(LinkContext& link);

    // Starts and ends the chores as the link's record asks.
    void follow_record();
    // Topics have begun to be promoted.
    void hurry();

    TopicCopy& topics() { return x_topics; }
    const TopicCopy& topics() const { return x_topics; }
    SettingsCopy& settings() { return x_settings; }
    OffsetCopy& offsets() { return x_offsets; }
    const Drain& drain() const { return x_drain; }
    std::vector<kafka::DescribeLinksResponse::Link::Problem> problems() const;
    // What the source has beyond the cut-over of a topic; -1 if that is not known.
    std::int64_t late_records(const std::string& topic) const;
    // The names and ids of the topics that every broker of the source says it does not have.
    const std::map<std::string, kafka::Uuid>& deleted() const { return x_deleted; }

 private:
    void start(std::string_view kind, Duration interval, const std::function<Job<>()>& round);
    Job<> follow_topics();
    Job<> confirm_deletions();
    Job<> copy_offsets();
    Job<> watch_drain();
    Job<> count_late_records();

    LinkContext& x_link;
    SettingsCopy x_settings{x_link};
    TopicCopy x_topics{x_link, x_settings};
    OffsetCopy x_offsets{x_link};
    Drain x_drain{x_link, x_topics, x_settings, x_offsets};
    std::string x_source_problem;
    std::map<std::string, std::int64_t> x_late_records;
    std::map<std::string, std::int32_t> x_leaders;  // the last broker seen leading each topic
    std::map<std::string, kafka::Uuid> x_deleted;
    std::map<std::string_view, Chore> x_chores;  // by the kind of their problems
};

}  // namespace millrace::broker::link
