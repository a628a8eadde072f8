// Replaces the periodic pass over a settled cluster or ensemble by one question to one of its nodes.
// Any node knows the health of the whole, and watches report everything else. Pure.
#pragma once

#include <map>
#include <vector>

#include "operator/server/work_key.h"
#include "operator/state/node_probe.h"

namespace millrace::kube_operator::server {

class IdleChecks {
 public:
    // The longest time without a whole pass. It bounds how late a certificate is renewed.
    static constexpr Duration kWholePassEvery = 600s;

    // A whole pass begins. requests: how many API requests the operator has completed so far.
    void begin_pass(const WorkKey& key, std::uint64_t requests);
    // What the nodes have told that pass.
    void note_answers(const WorkKey& key, const std::vector<NodeProbe::Question>& questions,
                      const NodeProbe::Answers& answers);
    // resource: as cached, if the pass found it settled; otherwise null. A pass that needed the API
    // server has changed something or has read what is not watched, so it must run again.
    void end_pass(const WorkKey& key, const kube::JsonPtr& resource, std::uint64_t requests,
                  Instant now);
    // A watched object of the namespace has changed.
    void wake(const std::string& name_space);
    // The next pass over this resource must be a whole one.
    void wake(const WorkKey& key) { x_entries.erase(key); }

    // The question for the next node in turn; none if a whole pass is due.
    std::optional<NodeProbe::Question> next_question(const WorkKey& key, Instant now);
    // Whether that node has answered as it did in the last whole pass.
    bool is_unchanged(const WorkKey& key, const NodeProbe::Answers& answers) const;

 private:
    struct Entry {
        std::uint64_t requests = 0;
        std::vector<NodeProbe::Question> questions{};
        NodeProbe::Answers answers{};
        std::size_t turn = 0;
        Instant until{};  // of the checks; the past while the whole pass runs
    };

    std::map<WorkKey, Entry> x_entries;
};

}  // namespace millrace::kube_operator::server
