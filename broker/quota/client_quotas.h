// The quotas in force on one broker and what clients have used of them (Kafka's ClientQuotaManager).
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/quota/entity.h"
#include "broker/quota/rate.h"

namespace millrace::broker::quota {

// The sender of a request; the names are not sanitised.
struct Client {
    std::string_view user;
    std::string_view id;
};

// The decision on something that can be turned down. What is not admitted is not recorded.
struct Verdict {
    bool admitted = true;
    Duration throttle{};
};

class ClientQuotas {
 public:
    // Rates tracked under default entities. Further clients share one rate for each quota until others have become idle.
    static constexpr std::size_t kTrackedMax = 20'000;
    using Values = std::array<std::optional<double>, kKeys.size()>;  // by kind

    ClientQuotas(Window window, Window mutation_window)
        : x_window(window), x_mutation_window(mutation_window) {}

    // Replaces the quotas of an entity by those among the settings of its znode. Returns a remark on each that cannot be applied.
    std::vector<std::string> set(const Entity& entity,
                                 const std::map<std::string, std::string>& config);
    // Every entity that has settings, be they quotas or not.
    const std::map<Entity, Values>& entities() const { return x_entities; }
    // Whether anybody has such a quota.
    bool has(Kind kind) const { return x_counts[static_cast<std::size_t>(kind)] > 0; }
    std::size_t tracked() const { return x_usage.size(); }

    // Both return the throttle time. That of request time is at most one sample.
    Duration record_produce(const Client& client, std::uint64_t bytes, Instant now);
    Duration record_request_time(const Client& client, Duration time, Instant now);

    // For a fetch that cannot be turned down. Returns the throttle time.
    Duration record_fetch(const Client& client, std::uint64_t bytes, Instant now);
    // The most that one fetch can return within the quota, and at most `wanted`.
    std::uint64_t fetch_bytes_max(const Client& client, std::uint64_t wanted) const;
    // The first fetch of a window is always admitted, so that a batch larger than the window's quota can be read.
    Verdict admit_fetch(const Client& client, std::uint64_t bytes, Instant now);
    // strict: turned down while the quota is overdrawn. Otherwise always admitted, and throttled afterwards.
    Verdict admit_mutation(const Client& client, std::size_t partitions, bool strict, Instant now);
    // address: as runtime::canonical_address spells it. The throttle time is at most one sample.
    Verdict admit_connection(const std::string& address, Instant now);

 private:
    // The quota that applies, and the entity that has it.
    struct Match {
        Kind kind;
        const Entity* entity;
        double quota;
    };
    struct Usage {
        SampledRate rate;
        TokenBucket bucket;  // of mutations
    };

    Duration record_bytes(Kind kind, const Client& client, std::uint64_t bytes, Instant now);
    std::optional<Match> find(Kind kind, const Entity& entity) const;
    std::optional<Match> match(Kind kind, const Client& client) const;
    Usage& usage_of(const Match& match, const Client& client, Instant now);
    // sharers: the entity of the match with names in place of its defaults.
    Usage& usage_of(const Match& match, const Entity& sharers, Instant now);

    Window x_window;
    Window x_mutation_window;
    std::map<Entity, Values> x_entities;
    std::map<std::string, std::string> x_spellings;  // canonical address → name of its znode
    std::array<std::size_t, kKeys.size()> x_counts{};
    // By a hash of the entity: a client id may have 32 KiB.
    std::map<std::pair<Kind, std::size_t>, Usage> x_usage;
    Instant x_swept;
};

}  // namespace millrace::broker::quota
