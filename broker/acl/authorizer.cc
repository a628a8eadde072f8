#include "broker/acl/authorizer.h"

#include <algorithm>
#include <boost/container/flat_map.hpp>
#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

namespace millrace::broker::acl {
namespace {

using kafka::AclOperation;
using kafka::AclOperations;
using kafka::bit_of;
using kafka::PatternType;
using kafka::ResourcePattern;
using kafka::ResourceType;

constexpr AclOperations kEverything = ~0;

struct Verdict {
    AclOperations allowed = 0;
    AclOperations denied = 0;

    void add(Verdict other) {
        allowed |= other.allowed;
        denied |= other.denied;
    }
};

Verdict verdict_of(const kafka::AclEntry& entry) {
    const AclOperations operations =
        entry.operation == AclOperation::all ? kEverything : bit_of(entry.operation);
    return {.allowed = entry.permission == kafka::AclPermission::allow ? operations : 0,
            .denied = entry.permission == kafka::AclPermission::deny ? operations : 0};
}

AclOperations with_implied(AclOperations allowed) {
    using enum AclOperation;
    if ((allowed & (bit_of(read) | bit_of(write) | bit_of(remove) | bit_of(alter))) != 0) {
        allowed |= bit_of(describe);
    }
    if ((allowed & bit_of(alter_configs)) != 0) {
        allowed |= bit_of(describe_configs);
    }
    return allowed;
}

// What the entries of one pattern say to one principal.
struct Grant {
    Verdict everywhere;
    boost::container::flat_map<std::string, Verdict, std::less<>> by_host;
    std::vector<std::pair<IpRange, Verdict>> by_range;

    Verdict& of(const std::string& host) {
        if (const auto range = host_range(host)) {
            return by_range.emplace_back(*range, Verdict()).second;
        }
        return host == kafka::kAclWildcard ? everywhere : by_host[host];
    }
    Verdict from(std::string_view host) const {
        Verdict verdict = everywhere;
        if (const auto found = by_host.find(host); found != by_host.end()) {
            verdict.add(found->second);
        }
        if (!by_range.empty()) {
            const auto address = parse_ip_address(host.substr(0, host.find('%')));
            for (const auto& [range, said] : by_range) {
                verdict.add(address && range.contains(*address) ? said : Verdict());
            }
        }
        return verdict;
    }
};

struct ByValue {
    bool operator()(const ResourcePattern* a, const ResourcePattern* b) const { return *a < *b; }
};

// What a name has to be looked up as, to find a pattern.
struct Shape {
    enum class Kind : std::int8_t { literal, wildcard, prefix };

    ResourceType type = ResourceType::unknown;
    Kind kind = Kind::literal;
    std::uint32_t prefix_length = 0;

    auto operator<=>(const Shape&) const = default;
};

Shape shape_of(const ResourcePattern& pattern) {
    if (pattern.pattern_type == PatternType::prefixed) {
        return {pattern.type, Shape::Kind::prefix, static_cast<std::uint32_t>(pattern.name.size())};
    }
    return {pattern.type,
            pattern.name == kafka::kAclWildcard ? Shape::Kind::wildcard : Shape::Kind::literal};
}

// A principal that ACLs or super.users name.
struct Holder {
    std::uint64_t id = 0;  // never used again
    bool is_super_user = false;
    // How many of its patterns have each shape. A decision makes one look-up for each.
    boost::container::small_flat_map<Shape, std::uint32_t, 3> shapes;
    std::set<const ResourcePattern*, ByValue> patterns;  // keys of Authorizer::x_acls
};

// A name within a scope. That of a principal has its type as the scope; that of a pattern, a holder and the pattern's types.
template <class Scope>
struct Key {
    Scope scope;
    std::string_view name;

    bool operator==(const Key&) const = default;
};

// A key as a table holds it. With many ACLs a decision waits for memory most of its time, once for each pointer that it follows.
// So names of the usual length lie in the table itself.
template <class Scope, class StoredScope = Scope>
struct StoredKey {
    explicit StoredKey(const Key<Scope>& key)
        : scope(key.scope), name(key.name.begin(), key.name.end()) {}
    Key<Scope> view() const { return {scope, {name.data(), name.size()}}; }

    StoredScope scope;
    boost::container::small_vector<char, 40> name;
};

struct GrantScope {
    std::uint64_t holder = 0;
    ResourceType type = ResourceType::unknown;
    PatternType pattern_type = PatternType::unknown;

    bool operator==(const GrantScope&) const = default;
};

using HolderKey = Key<std::string_view>;
using StoredHolderKey = StoredKey<std::string_view, std::string>;
using GrantKey = Key<GrantScope>;
using StoredGrantKey = StoredKey<GrantScope>;

HolderKey key_of(const kafka::Principal& principal) {
    return {principal.type, principal.name};
}

GrantKey key_of(const Holder& holder, const ResourcePattern& pattern) {
    return {{holder.id, pattern.type, pattern.pattern_type}, pattern.name};
}

// Hash and equality of keys, stored or not.
struct ByKey {
    using is_transparent = void;

    std::size_t operator()(const HolderKey& key) const {
        return std::hash<std::string_view>()(key.name);
    }
    std::size_t operator()(const GrantKey& key) const {
        const auto& [holder, type, pattern_type] = key.scope;
        return std::hash<std::string_view>()(key.name) + (holder << 16U) +
               (static_cast<std::size_t>(type) << 8U) + static_cast<std::size_t>(pattern_type);
    }
    template <class... Scopes>
    std::size_t operator()(const StoredKey<Scopes...>& key) const {
        return (*this)(key.view());
    }

    template <class Scope, class Stored>
    bool operator()(const Key<Scope>& a, const Stored& b) const {
        return a == b.view();
    }
    template <class... Scopes>
    bool operator()(const StoredKey<Scopes...>& a, const StoredKey<Scopes...>& b) const {
        return a.view() == b.view();
    }
};

}  // namespace

// Kafka takes no IPv4 range that is written as IPv6.
std::optional<IpRange> host_range(std::string_view host) {
    const auto range = host.contains('/') ? IpRange::parse(host) : std::nullopt;
    return range && host.contains(':') == (range->address.size() > 4) ? range : std::nullopt;
}

class Authorizer::Index {
 public:
    explicit Index(const Options& options) : x_tracks_cover(options.allow_without_acl) {
        for (const kafka::Principal& principal : options.super_users) {
            obtain(principal).is_super_user = true;
        }
    }

    // The pattern stays where it is until remove is called with the same entries.
    void add(const ResourcePattern& pattern, const Entries& entries) {
        if (x_tracks_cover) {
            link(x_covered, pattern);
        }
        for (const kafka::AclEntry& entry : entries) {
            if (const auto principal = kafka::parse_principal(entry.principal)) {
                Grant& grant =
                    link(is_everybody(*principal) ? x_everybody : obtain(*principal), pattern);
                grant.of(entry.host).add(verdict_of(entry));
            }
        }
    }

    void remove(const ResourcePattern& pattern, const Entries& entries) {
        unlink(x_covered, pattern);
        unlink(x_everybody, pattern);
        for (const kafka::AclEntry& entry : entries) {
            const auto principal = kafka::parse_principal(entry.principal);
            const auto found = principal ? x_holders.find(key_of(*principal)) : x_holders.end();
            if (found == x_holders.end()) {
                continue;
            }
            Holder& holder = found->second;
            unlink(holder, pattern);
            if (holder.patterns.empty() && !holder.is_super_user) {
                x_holders.erase(found);
            }
        }
    }

    // One without patterns for a principal that nothing names.
    const Holder& holder_of(const kafka::Principal& principal) const {
        const auto found = x_holders.find(key_of(principal));
        return found == x_holders.end() ? x_nobody : found->second;
    }
    const Holder& everybody() const { return x_everybody; }

    // What the ACLs of a principal, and those for everybody, say about a resource. prefixes_only: about all that begin with the name.
    Verdict verdict(const Holder& own, std::string_view host, ResourceType type,
                    std::string_view name, bool prefixes_only = false) const {
        Verdict all;
        for (const Holder* holder : {&own, &x_everybody}) {
            visit(*holder, type, name, prefixes_only,
                  [&](const Grant& grant) { all.add(grant.from(host)); });
        }
        return all;
    }

    // What the ACLs of exactly one pattern say.
    Verdict verdict_at(const GrantKey& key, std::string_view host) const {
        Verdict found;
        visit(key, [&](const Grant& grant) { found = grant.from(host); });
        return found;
    }

    // Whether the resource has ACLs, whomever they are for. Only with allow_without_acl.
    bool is_covered(ResourceType type, std::string_view name) const {
        bool found = false;
        visit(x_covered, type, name, false, [&](const Grant&) { found = true; });
        return found;
    }

 private:
    static bool is_everybody(const kafka::Principal& principal) {
        return principal.type == "User" && principal.name == kafka::kAclWildcard;
    }

    Holder& obtain(const kafka::Principal& principal) {
        return x_holders.try_emplace(StoredHolderKey(key_of(principal)), Holder{.id = ++x_last_id})
            .first->second;
    }

    Grant& link(Holder& holder, const ResourcePattern& pattern) {
        if (holder.patterns.insert(&pattern).second) {
            ++holder.shapes[shape_of(pattern)];
        }
        return x_grants[StoredGrantKey(key_of(holder, pattern))];
    }

    void unlink(Holder& holder, const ResourcePattern& pattern) {
        if (holder.patterns.erase(&pattern) == 0) {
            return;
        }
        if (const auto shape = holder.shapes.find(shape_of(pattern)); --shape->second == 0) {
            holder.shapes.erase(shape);
        }
        x_grants.erase(x_grants.find(key_of(holder, pattern)));
    }

    template <class Visitor>
    void visit(const GrantKey& key, const Visitor& visitor) const {
        if (const auto found = x_grants.find(key); found != x_grants.end()) {
            visitor(found->second);
        }
    }

    // Shows the grants of all patterns of the holder that cover a resource, or of the prefixed ones among them.
    template <class Visitor>
    void visit(const Holder& holder, ResourceType type, std::string_view name, bool prefixes_only,
               const Visitor& visitor) const {
        for (const auto& [shape, count] : holder.shapes) {
            if (shape.type != type || shape.prefix_length > name.size()) {
                continue;
            }
            if (shape.kind == Shape::Kind::prefix) {
                visit(
                    {{holder.id, type, PatternType::prefixed}, name.substr(0, shape.prefix_length)},
                    visitor);
            } else if (!prefixes_only) {
                visit({{holder.id, type, PatternType::literal},
                       shape.kind == Shape::Kind::literal ? name : kafka::kAclWildcard},
                      visitor);
            }
        }
    }

    const bool x_tracks_cover;
    const Holder x_nobody{.id = 0};
    Holder x_everybody{.id = 1};  // User:*
    Holder x_covered{.id = 2};    // has every pattern, with empty grants
    std::uint64_t x_last_id = 2;
    boost::unordered_flat_map<StoredHolderKey, Holder, ByKey, ByKey> x_holders;
    boost::unordered_flat_map<StoredGrantKey, Grant, ByKey, ByKey> x_grants;
};

Authorizer::Authorizer(const Options& options)
    : x_allow_without_acl(options.allow_without_acl), x_index(std::make_unique<Index>(options)) {}

Authorizer::~Authorizer() = default;

void Authorizer::set(const ResourcePattern& pattern, Entries entries) {
    const auto stored = x_acls.try_emplace(pattern).first;
    x_index->remove(stored->first, stored->second);
    x_size = x_size - stored->second.size() + entries.size();
    if (entries.empty()) {
        x_acls.erase(stored);
        return;
    }
    stored->second = std::move(entries);
    x_index->add(stored->first, stored->second);
}

AclOperations Authorizer::allowed(Client client, ResourceType type, std::string_view name) const {
    const Holder& own = x_index->holder_of(client.principal);
    if (own.is_super_user) {
        return kEverything;
    }
    const Verdict verdict = x_index->verdict(own, client.host, type, name);
    if (x_allow_without_acl && verdict.allowed == 0 && !x_index->is_covered(type, name)) {
        return kEverything;
    }
    return with_implied(verdict.allowed) & ~verdict.denied;
}

bool Authorizer::allows_any(Client client, AclOperation operation, ResourceType type) const {
    const Holder& own = x_index->holder_of(client.principal);
    if (own.is_super_user) {
        return true;
    }
    const AclOperations wanted = bit_of(operation);
    const std::array holders{&own, &x_index->everybody()};
    Verdict wildcard;
    for (const Holder* holder : holders) {
        wildcard.add(x_index->verdict_at(
            {{holder->id, type, PatternType::literal}, kafka::kAclWildcard}, client.host));
    }
    if ((wildcard.denied & wanted) != 0) {
        return false;
    }
    if (x_allow_without_acl || (wildcard.allowed & wanted) != 0) {
        return true;
    }
    return std::ranges::any_of(holders, [&](const Holder* holder) {
        return std::ranges::any_of(holder->patterns, [&](const ResourcePattern* pattern) {
            if (pattern->type != type) {
                return false;
            }
            const Verdict verdict =
                x_index->verdict(own, client.host, type, pattern->name,
                                 pattern->pattern_type == PatternType::prefixed);
            return (verdict.allowed & ~verdict.denied & wanted) != 0;
        });
    });
}

}  // namespace millrace::broker::acl
