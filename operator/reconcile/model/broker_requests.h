// What a cluster's plan asks of the brokers over the Kafka protocol, and what came of it. Every request may be repeated.
#pragma once

#include <map>

#include "lib/kafka/backup_terms.h"
#include "operator/reconcile/model/reports.h"

namespace millrace::kube_operator::reconcile {

// Sets the keys with a value, removes those without.
using SettingsChange = std::map<std::string, std::optional<std::string>>;

inline constexpr const char* kRetentionHoldKey = "millrace.retention.hold";
inline constexpr const char* kEncoderKey = "password.encoder.secret";

struct BrokerRequests {
    std::map<std::int64_t, SettingsChange> settings;  // by broker
    std::optional<NodeIds> cordon;  // the brokers that are to get no new partitions
    std::map<std::int64_t, std::set<std::string>> drains;  // log directories to empty, by broker
    bool elects_leaders = false;                           // the preferred ones
    std::optional<kafka::FeatureLevels> features;          // those of Kafka 4, or all at 0
    // The request leaves out all other features of Millrace, which earlier images do not know.
    std::set<kafka::Feature> lowered_own_features;
    SettingsChange defaults;  // of the whole cluster
    NodeIds hold_resets;      // the brokers whose own value of kRetentionHoldKey is removed
    std::optional<api::RestoreFrom> restore;
    std::int64_t restore_ticket = 0;  // of an earlier pass's order; 0: a new order
    bool confirms_restore = false;
    std::optional<kafka::BackupAction> backup_action;  // seal, unseal, cancel or attest
    std::int64_t backup_ticket = 0;

    bool empty() const {
        return settings.empty() && !cordon && drains.empty() && !elects_leaders && !features &&
               defaults.empty() && hold_resets.empty() && !restore && !confirms_restore &&
               !backup_action;
    }
};

// A log directory that is being emptied.
struct DirectoryDrain {
    std::int64_t replicas = 0;
    std::int64_t bytes = 0;
    std::string problem{};  // why it cannot go on; empty: it can
};

struct RestoreAnswer {
    std::int64_t id = 0;
    std::string refusal{};    // empty: the controller has accepted the command
    bool is_passing = false;  // the refusal may end by itself
    std::int64_t ticket = 0;  // not 0: the command is still running
    std::optional<std::int64_t> whole_cut{};
    WallTime cut_time{};
    std::vector<std::string> notes{};
};

// Whoever did not answer is absent.
struct BrokerAnswers {
    std::map<std::int64_t, std::string>
        settings;  // why the broker refused them; empty: it took them
    std::map<std::int64_t, std::map<std::string, DirectoryDrain>> drains;  // by broker and path
    // Partitions whose preferred leader runs and cannot lead yet.
    std::optional<std::int64_t> leaders_left;
    std::optional<std::string> features;  // why the levels are not as asked; empty: they are
    std::optional<RestoreAnswer> restore;
    std::optional<std::string> confirmation;  // why it was refused; empty: it was not
    std::optional<RestoreAnswer> backup_action;
};

}  // namespace millrace::kube_operator::reconcile
