#include "broker/quota/client_quotas.h"

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/runtime/address.h"

namespace millrace::broker::quota {

std::vector<std::string> ClientQuotas::set(const Entity& entity,
                                           const std::map<std::string, std::string>& config) {
    std::vector<std::string> remarks;
    Values values;
    for (const auto& [key, text] : config) {
        if (const auto kind = entity.kind_of(key)) {
            const auto value = java::parse_double(text);
            values[static_cast<std::size_t>(*kind)] = value;
            if (!value) {
                remarks.push_back(key + " is not a number and is left out");
            }
        }
    }
    Values& present = x_entities[entity];
    for (std::size_t kind = 0; kind < values.size(); ++kind) {
        x_counts[kind] += values[kind] ? 1U : 0U;
        x_counts[kind] -= present[kind] ? 1U : 0U;
    }
    present = values;
    const auto address = runtime::canonical_address(entity.ip);
    if (config.empty()) {
        x_entities.erase(entity);
        std::erase_if(x_spellings, [&](const auto& each) { return each.second == entity.ip; });
    } else if (address) {
        x_spellings[*address] = entity.ip;
    } else if (!entity.ip.empty() && entity.ip != kDefault) {
        remarks.emplace_back("host names are not resolved; set the quota for the IP address");
    }
    return remarks;
}

std::optional<ClientQuotas::Match> ClientQuotas::find(Kind kind, const Entity& entity) const {
    const auto found = x_entities.find(entity);
    if (found == x_entities.end()) {
        return std::nullopt;
    }
    const std::optional<double>& quota = found->second[static_cast<std::size_t>(kind)];
    return quota ? std::optional(Match{kind, &found->first, *quota}) : std::nullopt;
}

// Kafka's eight levels: the name before the default before none, first of the user, then of the client id. As there, a client without
// an id has the quotas of its user only, and a rate of 0 or less throttles nobody.
std::optional<ClientQuotas::Match> ClientQuotas::match(Kind kind, const Client& client) const {
    if (!has(kind)) {
        return std::nullopt;
    }
    const std::string user = sanitize(client.user);
    const std::string id = sanitize(client.id);
    Entity entity;
    for (const std::string_view user_part :
         {std::string_view(user), kDefault, std::string_view()}) {
        entity.user = user_part;
        for (const std::string_view id_part :
             {std::string_view(id), kDefault, std::string_view()}) {
            entity.client = id.empty() ? "" : id_part;
            if (const auto found = find(kind, entity)) {
                return found->quota > 0 || kind == Kind::request ? found : std::nullopt;
            }
        }
    }
    return std::nullopt;
}

ClientQuotas::Usage& ClientQuotas::usage_of(const Match& match, const Client& client, Instant now) {
    const Entity sharers{.user = match.entity->user.empty() ? "" : sanitize(client.user),
                         .client = match.entity->client.empty() ? "" : sanitize(client.id)};
    return usage_of(match, sharers, now);
}

ClientQuotas::Usage& ClientQuotas::usage_of(const Match& match, const Entity& sharers,
                                            Instant now) {
    if (to_seconds(now - x_swept) >= x_window.seconds()) {
        x_swept = now;
        std::erase_if(x_usage, [&](const auto& each) {
            return each.second.rate.is_idle(x_window, now) && each.second.bucket.is_idle(now);
        });
    }
    const auto key_of = [&](const Entity& entity) {
        return std::pair(match.kind, std::hash<std::string>()(entity.path()));
    };
    const auto own = key_of(sharers);
    return x_usage[x_usage.size() < kTrackedMax || x_usage.contains(own) ? own
                                                                         : key_of(*match.entity)];
}

Duration ClientQuotas::record_produce(const Client& client, std::uint64_t bytes, Instant now) {
    return record_bytes(Kind::produce, client, bytes, now);
}

Duration ClientQuotas::record_fetch(const Client& client, std::uint64_t bytes, Instant now) {
    return record_bytes(Kind::fetch, client, bytes, now);
}

Duration ClientQuotas::record_bytes(Kind kind, const Client& client, std::uint64_t bytes,
                                    Instant now) {
    const auto found = match(kind, client);
    if (!found) {
        return {};
    }
    SampledRate& rate = usage_of(*found, client, now).rate;
    rate.record(static_cast<double>(bytes), x_window, now);
    return to_throttle_time(rate.excess(0, found->quota, x_window, now));
}

Duration ClientQuotas::record_request_time(const Client& client, Duration time, Instant now) {
    const auto found = match(Kind::request, client);
    if (!found) {
        return {};
    }
    SampledRate& rate = usage_of(*found, client, now).rate;
    rate.record(100 * to_seconds(time), x_window, now);
    return std::min(to_throttle_time(rate.excess(0, found->quota, x_window, now)), x_window.sample);
}

std::uint64_t ClientQuotas::fetch_bytes_max(const Client& client, std::uint64_t wanted) const {
    const auto found = match(Kind::fetch, client);
    if (!found) {
        return wanted;
    }
    const double allowed = found->quota * (x_window.seconds() - to_seconds(x_window.sample));
    return allowed < static_cast<double>(wanted) ? static_cast<std::uint64_t>(allowed) : wanted;
}

Verdict ClientQuotas::admit_fetch(const Client& client, std::uint64_t bytes, Instant now) {
    const auto found = match(Kind::fetch, client);
    if (!found) {
        return {};
    }
    SampledRate& rate = usage_of(*found, client, now).rate;
    const auto amount = static_cast<double>(bytes);
    const Duration throttle = to_throttle_time(rate.excess(amount, found->quota, x_window, now));
    if (throttle > 0s && !rate.is_idle(x_window, now)) {
        return {false, throttle};
    }
    rate.record(amount, x_window, now);
    return {true, throttle};
}

Verdict ClientQuotas::admit_mutation(const Client& client, std::size_t partitions, bool strict,
                                     Instant now) {
    const auto found = match(Kind::mutation, client);
    if (!found) {
        return {};
    }
    TokenBucket& bucket = usage_of(*found, client, now).bucket;
    const auto amount = static_cast<double>(partitions);
    const Duration throttle =
        to_throttle_time(bucket.excess(strict ? 0 : amount, found->quota, x_mutation_window, now));
    if (strict && throttle > 0s) {
        return {false, throttle};
    }
    bucket.record(amount, found->quota, now);
    return {true, throttle};
}

Verdict ClientQuotas::admit_connection(const std::string& address, Instant now) {
    if (!has(Kind::connection)) {
        return {};
    }
    const auto spelling = x_spellings.find(address);
    const Entity own{.ip = spelling == x_spellings.end() ? address : spelling->second};
    auto found = find(Kind::connection, own);
    if (!found) {
        found = find(Kind::connection, {.ip = std::string(kDefault)});
    }
    if (!found) {
        return {};
    }
    SampledRate& rate = usage_of(*found, own, now).rate;
    const Duration throttle = to_throttle_time(rate.excess(1, found->quota, x_window, now));
    if (throttle > 0s) {
        return {false, std::min(throttle, x_window.sample)};
    }
    rate.record(1, x_window, now);
    return {};
}

}  // namespace millrace::broker::quota
