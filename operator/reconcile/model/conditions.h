// Conditions of a status, and the Events that tell of their changes.
#pragma once

#include <optional>

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Condition "Ready" and its like.
api::Condition condition(std::string type, bool holds, std::string reason, std::string message);
api::Condition not_ready(std::string reason, std::string message);

// Sets the condition of its type.
void stamp(std::vector<api::Condition>& conditions, api::Condition condition,
           std::int64_t generation, WallTime now);
// Removes it: nothing is to be said about it any more.
void withdraw(std::vector<api::Condition>& conditions, std::string_view type);
// Sets the condition of this type if there is one, and withdraws it otherwise.
void stamp_or_withdraw(std::vector<api::Condition>& conditions, std::string_view type,
                       const std::optional<api::Condition>& condition, std::int64_t generation,
                       WallTime now);

// Whether the condition has had its status for so long.
bool has_lasted(const std::vector<api::Condition>& conditions, std::string_view type, WallTime now,
                std::chrono::duration<double> time);

// Sets or withdraws the condition "Paused".
void mark_paused(std::vector<api::Condition>& conditions, bool paused, std::int64_t generation,
                 WallTime now);

inline constexpr std::string_view kBackedUp = "BackedUp";

// The condition of a resource while one of its CAs gets another key, and its reasons.
inline constexpr std::string_view kReplacingCaKey = "ReplacingCaKey";
inline constexpr std::string_view kWaitingForNodes = "WaitingForNodes";
inline constexpr std::string_view kWaitingForClients = "WaitingForClients";
// Whether it says that nodes have yet to load their stores.
bool awaits_stores(const std::vector<api::Condition>& conditions);

// Sets the condition "Refused" to what the API refused, or removes it when that is nothing. Returns the Event about it when it is new.
std::optional<Announce> mark_refused(std::vector<api::Condition>& conditions,
                                     const std::vector<Refusal>& refusals, std::int64_t generation,
                                     WallTime now);
// Those that concern one node.
std::vector<Refusal> refusals_of(const std::vector<Refusal>& refusals, std::string_view node);

// One Event for each condition of a status that became true or false, or false for another reason. pool: the BrokerPool they are
// about; empty: the resource of the plan.
std::vector<Announce> news(const std::vector<api::Condition>& before,
                           const std::vector<api::Condition>& after, const std::string& pool);

}  // namespace millrace::kube_operator::reconcile
