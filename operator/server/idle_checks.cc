#include "operator/server/idle_checks.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"

namespace millrace::kube_operator::server {
namespace {

// Whether no decision about the resource waits for the clock. While replicas are behind, the safety
// of evictions can change without any change in a broker's status.
bool has_no_deadline(const nlohmann::json& resource) {
    const auto is_lasting = [](const nlohmann::json& condition) {
        const std::string type = kube::text_at(condition, {"type"});
        const bool is_true = kube::text_at(condition, {"status"}) == "True";
        return type == "Ready" || type == "Available" || type == "Registry"
                   ? is_true
                   : !is_true || type == "Balanced" ||
                         kube::text_at(condition, {"reason"}).starts_with("Open");
    };
    return kube::text_at(resource, {"status", "rollout", "phase"}) == "Idle" &&
           kube::number_at(resource, {"status", "underReplicated"}) == 0 &&
           kube::value_at(resource, {"spec", "balancing", "onImbalanceSeconds"}).is_null() &&
           std::ranges::all_of(kube::value_at(resource, {"status", "conditions"}), is_lasting);
}

// Compares two answers of a node, except for a coordinator's transaction IDs, which change with every write.
bool is_same_but_for_zxids(const nlohmann::json& before, const nlohmann::json& now) {
    const auto id_of = [](const nlohmann::json& member) { return kube::number_at(member, {"id"}); };
    for (auto field = before.begin(); field != before.end(); ++field) {
        const auto other = now.find(field.key());
        if (other == now.end()) {
            return false;
        }
        const bool is_same = field.key() == "synced"
                                 ? std::ranges::equal(*field, *other, {}, id_of, id_of)
                                 : field.key() == "zxid" || *field == *other;
        if (!is_same) {
            return false;
        }
    }
    return before.size() == now.size();
}

}  // namespace

void IdleChecks::begin_pass(const WorkKey& key, std::uint64_t requests) {
    x_entries[key] = {.requests = requests};
}

void IdleChecks::note_answers(const WorkKey& key, const std::vector<NodeProbe::Question>& questions,
                              const NodeProbe::Answers& answers) {
    const auto found = x_entries.find(key);
    if (found != x_entries.end() && answers.size() == questions.size()) {
        found->second.questions = questions;
        found->second.answers = answers;
        // Only the leader of an ensemble knows which members are in sync.
        for (const NodeProbe::Question& question : questions) {
            if (answers.at(question.host)->contains("synced")) {
                found->second.questions = {question};
            }
        }
    }
}

void IdleChecks::end_pass(const WorkKey& key, const kube::JsonPtr& resource, std::uint64_t requests,
                          Instant now) {
    const auto found = x_entries.find(key);
    if (found == x_entries.end()) {
        return;
    }
    Entry& entry = found->second;
    if (!resource || entry.requests != requests || entry.questions.empty() ||
        !has_no_deadline(*resource)) {
        x_entries.erase(found);
        return;
    }
    // The whole passes of different resources are spread evenly over the period.
    const Duration offset(std::hash<std::string>()(key.to_string()) %
                          static_cast<std::size_t>(kWholePassEvery.count()));
    entry.until = now + (kWholePassEvery - (now.since_start + offset) % kWholePassEvery);
}

void IdleChecks::wake(const std::string& name_space) {
    std::erase_if(x_entries,
                  [&](const auto& one) { return one.first.name.name_space == name_space; });
}

std::optional<NodeProbe::Question> IdleChecks::next_question(const WorkKey& key, Instant now) {
    const auto found = x_entries.find(key);
    if (found == x_entries.end() || now >= found->second.until) {
        return std::nullopt;
    }
    Entry& entry = found->second;
    return entry.questions[entry.turn++ % entry.questions.size()];
}

bool IdleChecks::is_unchanged(const WorkKey& key, const NodeProbe::Answers& answers) const {
    const auto found = x_entries.find(key);
    if (found == x_entries.end() || answers.empty()) {
        return false;
    }
    const auto& [host, answer] = *answers.begin();
    const auto before = found->second.answers.find(host);
    return before != found->second.answers.end() &&
           (before->second == answer || is_same_but_for_zxids(*before->second, *answer));
}

}  // namespace millrace::kube_operator::server
