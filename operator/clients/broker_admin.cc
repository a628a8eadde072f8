#include "operator/clients/broker_admin.h"

#include <fmt/ranges.h>

#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/backup_terms.h"
#include "lib/rebalance/admin.h"
#include "operator/clients/backup_admin.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::BrokerAnswers;
using reconcile::DirectoryDrain;

constexpr const char* kCordonKey = "millrace.cordoned.brokers";

using Drains = std::map<std::string, DirectoryDrain>;  // by path

// The broker's own path of a log directory; empty when it lists none such. The last part tells it: the local mode mounts volumes elsewhere.
std::string own_path(const rebalance::Directories& directories, std::string_view path) {
    for (const auto& [own, directory] : directories) {
        if (own.ends_with(path.substr(path.rfind('/')))) {
            return own;
        }
    }
    return "";
}

// A directory that the broker does not list is left out: nothing is known of it.
Drains drains_of(const rebalance::Directories& directories, const std::set<std::string>& paths,
                 const std::string& problem) {
    Drains drains;
    for (const std::string& path : paths) {
        const auto found = directories.find(own_path(directories, path));
        if (found == directories.end()) {
            continue;
        }
        const rebalance::Directory& directory = found->second;
        DirectoryDrain& drain = drains[path];
        drain.replicas = std::ssize(directory.logs) + std::ssize(directory.arriving);
        for (const auto& [name, bytes] : directory.logs) {
            drain.bytes += bytes;
        }
        if (directory.is_offline) {
            drain.problem = "it has failed; to give up its data, delete its claim and the pod";
        } else if (drain.replicas > 0) {
            drain.problem = problem;
        }
    }
    return drains;
}

// The requests of one pass; kept alive by those under way.
class Round : public std::enable_shared_from_this<Round> {
 public:
    Round(std::shared_ptr<TopicLink> link, std::move_only_function<void(BrokerAnswers)> then)
        : x_link(std::move(link)), x_then(std::move(then)) {}

    void run(const reconcile::BrokerRequests& requests, std::size_t moves_max) {
        x_open = 1 + requests.settings.size() + requests.drains.size() + (requests.cordon ? 1 : 0) +
                 (requests.elects_leaders ? 1 : 0) + (requests.features ? 1 : 0) +
                 (requests.defaults.empty() ? 0 : 1) + requests.hold_resets.size() +
                 (requests.restore ? 1 : 0) + (requests.confirms_restore ? 1 : 0) +
                 (requests.backup_action ? 1 : 0);
        for (const auto& [id, change] : requests.settings) {
            alter(id, change);
        }
        for (const auto& [id, paths] : requests.drains) {
            drain(static_cast<std::int32_t>(id), paths, moves_max);
        }
        if (requests.cordon) {
            const std::string ids = fmt::format("{}", fmt::join(*requests.cordon, ","));
            alter(std::nullopt, {{kCordonKey, ids.empty() ? std::nullopt : std::optional(ids)}});
        }
        if (!requests.defaults.empty()) {
            alter(std::nullopt, requests.defaults);
        }
        for (const std::int64_t id : requests.hold_resets) {
            reset_hold(id);
        }
        if (requests.elects_leaders) {
            elect();
        }
        if (requests.features) {
            update_features(*requests.features, requests.lowered_own_features);
        }
        if (requests.restore) {
            restore(*requests.restore, requests.restore_ticket);
        }
        if (requests.confirms_restore) {
            confirm_restore();
        }
        if (requests.backup_action) {
            act_on_backup(*requests.backup_action, requests.backup_ticket);
        }
        end_one({});
    }

 private:
    void end_one(const Status& status) {
        if (!status) {
            log_warning("brokers", "{}", status.error().message);
        }
        if (--x_open == 0) {
            x_then(std::move(x_answers));
        }
    }

    void alter(std::optional<std::int64_t> id, const reconcile::SettingsChange& change) {
        x_link->alter_broker_config(id, change, [self = shared_from_this(), id](const auto& done) {
            const bool is_answer = id && (done || !done.error().unreachable);
            if (is_answer) {
                self->x_answers.settings[*id] = done ? "" : done.error().message;
            }
            self->end_one(done || is_answer
                              ? Status()
                              : fail(Errc::busy, "changing settings: " + done.error().message));
        });
    }

    void reset_hold(std::int64_t id) {
        x_link->alter_broker_config(
            id, {{reconcile::kRetentionHoldKey, std::nullopt}},
            [self = shared_from_this()](const auto& done) {
                self->end_one(done
                                  ? Status()
                                  : fail(Errc::busy, "changing the hold: " + done.error().message));
            });
    }

    void drain(std::int32_t id, const std::set<std::string>& paths, std::size_t moves_max) {
        auto take = [self = shared_from_this(), id, paths,
                     moves_max](const Result<rebalance::Directories>& found) {
            if (!found) {
                self->end_one(fail(found.error()));
                return;
            }
            const auto own = to_set<std::string>(
                paths, [&](const std::string& path) { return own_path(*found, path); });
            const rebalance::DirectoryStep step = empty_directories(*found, own, moves_max);
            self->x_answers.drains[id] = drains_of(*found, paths, step.problem);
            rebalance::apply(self->x_link->client(), {.log_moves = {{id, step.moves}}},
                             [self](const Status& moved) { self->end_one(moved); });
        };
        rebalance::observe_directories(x_link->client(), id, std::move(take));
    }

    void elect() {
        auto take = [self = shared_from_this()](const Result<rebalance::Snapshot>& snapshot) {
            if (!snapshot) {
                self->end_one(fail(snapshot.error()));
                return;
            }
            const rebalance::Elections elections = elect_preferred(*snapshot);
            rebalance::apply(self->x_link->client(), elections.changes,
                             [self, left = elections.left](const Status& elected) {
                                 if (elected) {
                                     self->x_answers.leaders_left = left;
                                 }
                                 self->end_one(elected);
                             });
        };
        rebalance::observe(x_link->client(), std::move(take));
    }

    void restore(const api::RestoreFrom& from, std::int64_t ticket) {
        kafka::RunBackupCommandRequest request = restore_request(from);
        request.ticket = ticket;
        run_backup_command(x_link, request, [self = shared_from_this()](const auto& answer) {
            self->x_answers.restore = answer;
            self->end_one({});
        });
    }

    void confirm_restore() {
        kafka::RunBackupCommandRequest request;
        request.action = static_cast<std::int8_t>(kafka::BackupAction::confirm);
        run_backup_command(x_link, request, [self = shared_from_this()](const auto& answer) {
            self->x_answers.confirmation = answer.refusal;
            self->end_one({});
        });
    }

    void act_on_backup(kafka::BackupAction action, std::int64_t ticket) {
        kafka::RunBackupCommandRequest request;
        request.action = static_cast<std::int8_t>(action);
        request.ticket = ticket;
        run_backup_command(x_link, request, [self = shared_from_this()](const auto& answer) {
            self->x_answers.backup_action = answer;
            self->end_one({});
        });
    }

    // A downgrade is always a safe one. The time is short, because the pass waits for the answer.
    void update_features(const kafka::FeatureLevels& levels,
                         const std::set<kafka::Feature>& lowered_own) {
        constexpr std::int8_t kUpgrade = 1;
        constexpr std::int8_t kSafeDowngrade = 2;
        constexpr std::int32_t kTimeoutMs = 3'000;
        std::vector<kafka::admin::FeatureUpdate> updates;
        for (const kafka::FeatureInfo& info : kafka::kFeatures) {
            if (kafka::is_own_feature(info.feature) && !lowered_own.contains(info.feature)) {
                continue;
            }
            updates.push_back({.feature = std::string(info.name),
                               .max_version_level = levels.of(info.feature),
                               .upgrade_type = levels.is_any_raised() ? kUpgrade : kSafeDowngrade});
        }
        auto take = [self = shared_from_this()](const Status& updated) {
            const bool is_answer =
                updated || kafka::admin::refusal_of(updated) != kafka::ErrorCode::none;
            if (is_answer) {
                self->x_answers.features = updated ? "" : updated.error().message;
            }
            self->end_one(is_answer ? Status() : updated);
        };
        kafka::admin::update_features_together(updates, kTimeoutMs).send(x_link->client(), take);
    }

    std::shared_ptr<TopicLink> x_link;
    std::move_only_function<void(BrokerAnswers)> x_then;
    BrokerAnswers x_answers;
    std::size_t x_open = 0;
};

}  // namespace

void send_requests(const std::shared_ptr<TopicLink>& link,
                   const reconcile::BrokerRequests& requests, std::size_t moves_max,
                   std::move_only_function<void(BrokerAnswers)> then) {
    std::make_shared<Round>(link, std::move(then))->run(requests, moves_max);
}

}  // namespace millrace::kube_operator::server
