#include "coordinator/zab/keeper_agreement.h"

namespace millrace::coordinator::zab {

std::optional<ServerId> KeeperAgreement::review(bool allowed, Learners& learners,
                                                const QuorumViews& views) {
    std::erase_if(x_lacking, [&views](ServerId server) { return !views.is_voter(server); });
    for (const auto& [id, learner] : learners.all()) {
        if (learner.has_keeper()) {
            x_lacking.erase(learner.server());
        } else if (learner.state() != LearnerHandler::State::connected) {
            x_lacking.insert(learner.server());
        }
    }
    for (auto& [id, learner] : learners.all()) {
        learner.offer_keeper(allowed && x_lacking.empty());
    }
    return x_lacking.empty() ? std::nullopt : std::optional(*x_lacking.begin());
}

}  // namespace millrace::coordinator::zab
