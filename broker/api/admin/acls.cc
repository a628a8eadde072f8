// DescribeAcls, CreateAcls and DeleteAcls. A broker without an authorizer has no ACLs and takes none.
#include <algorithm>
#include <map>

#include "broker/api/call/authorization.h"
#include "broker/api/call/handlers.h"
#include "lib/base/collections.h"
#include "lib/kafka/acl_messages.h"

namespace millrace::broker::api {
namespace {

using kafka::AclFilter;
using kafka::ResourcePattern;

constexpr const char* kNoAuthorizer = "No Authorizer is configured on the broker";
// Filters of one DeleteAcls times the patterns that they match.
constexpr std::size_t kMatchesMax = 1'000'000;

// A znode may name an operation or a permission that is not known here. Clients reject an answer that has one.
bool is_known(const kafka::AclEntry& entry) {
    return entry.operation != kafka::AclOperation::unknown &&
           entry.permission != kafka::AclPermission::unknown;
}

// Calls visit(pattern, entries) for the patterns in force that a filter matches.
template <class Visitor>
void visit_matches(const acl::Authorizer& authorizer, const AclFilter& filter, Visitor visit) {
    const auto& acls = authorizer.acls();
    if (filter.name && filter.type != kafka::ResourceType::any &&
        filter.pattern_type != kafka::PatternType::match) {
        for (const ResourcePattern& pattern : acl::patterns_named_by(filter)) {
            if (const auto found = acls.find(pattern); found != acls.end()) {
                visit(found->first, found->second);
            }
        }
        return;
    }
    for (const auto& [pattern, entries] : acls) {
        if (filter.matches(pattern)) {
            visit(pattern, entries);
        }
    }
}

kafka::DescribeAclsResponse describe_acls(const acl::Authorizer& authorizer,
                                          const AclFilter& filter) {
    kafka::DescribeAclsResponse response;
    response.error_message.reset();
    visit_matches(authorizer, filter, [&](const ResourcePattern& pattern, const auto& entries) {
        kafka::DescribeAclsResponse::Resource resource{std::to_underlying(pattern.type),
                                                       pattern.name,
                                                       std::to_underlying(pattern.pattern_type),
                                                       {}};
        for (const kafka::AclEntry& entry : entries) {
            if (filter.matches(entry) && is_known(entry)) {
                resource.acls.push_back({entry.principal, entry.host,
                                         std::to_underlying(entry.operation),
                                         std::to_underlying(entry.permission)});
            }
        }
        if (!resource.acls.empty()) {
            response.resources.push_back(std::move(resource));
        }
    });
    return response;
}

// Puts the failure of an edit into a part of a response.
void set_error(auto& result, const ResourcePattern& pattern, const Error& error) {
    const bool may_pass = error.code == Errc::timed_out || error.code == Errc::busy;
    result.error_code =
        wire_code(may_pass                        ? ErrorCode::request_timed_out
                  : error.code == Errc::too_large ? ErrorCode::invalid_request
                                                  : ErrorCode::unknown_server_error);
    constexpr std::size_t kPathMax = 300;
    result.error_message = fmt::format("{} cannot be changed: {}",
                                       acl::path_of(pattern).substr(0, kPathMax), error.message);
}

// The edits of a request, one for each pattern, and which parts of the request each one serves.
struct Edits {
    std::vector<acl::Edit> edits;
    std::map<ResourcePattern, std::size_t> places;
    std::vector<std::vector<std::size_t>> parts;

    acl::Edit& add(const ResourcePattern& pattern, std::size_t part) {
        const auto [place, is_new] = places.try_emplace(pattern, edits.size());
        if (is_new) {
            edits.push_back({pattern});
            parts.emplace_back();
        }
        parts[place->second].push_back(part);
        return edits[place->second];
    }
};

// An entry that several filters match is reported for the first.
kafka::DeleteAclsResponse deletion_answer(std::size_t filters, const std::vector<acl::Edit>& edits,
                                          const std::vector<std::vector<std::size_t>>& parts,
                                          const AclStore::Outcomes& outcomes) {
    kafka::DeleteAclsResponse response;
    response.filter_results.assign(filters, {0, std::nullopt, {}});
    for (std::size_t i = 0; i < edits.size(); ++i) {
        const auto& [pattern, added, removed] = edits[i];
        if (!outcomes[i]) {
            for (const std::size_t part : parts[i]) {
                set_error(response.filter_results[part], pattern, outcomes[i].error());
            }
            continue;
        }
        for (const kafka::AclEntry& entry : *outcomes[i]) {
            const auto first = std::ranges::find_if(
                removed, [&](const AclFilter& filter) { return filter.matches(entry); });
            if (is_known(entry)) {
                const std::size_t part =
                    parts[i][static_cast<std::size_t>(first - removed.begin())];
                response.filter_results[part].matching_acls.push_back(
                    kafka::to_matching_acl({pattern, entry}));
            }
        }
    }
    return response;
}

void delete_acls(Authorization& authorization, const std::vector<AclFilter>& filters,
                 const Call<kafka::DeleteAclsRequest>& call) {
    Edits wanted;
    std::size_t matches = 0;
    for (std::size_t i = 0; i < filters.size() && matches <= kMatchesMax; ++i) {
        const AclFilter& filter = filters[i];
        const std::vector<ResourcePattern> named = acl::patterns_named_by(filter);
        std::set<ResourcePattern> patterns(named.begin(), named.end());
        visit_matches(
            authorization.authorizer, filter, [&](const auto& pattern, const auto& entries) {
                ++matches;
                if (std::ranges::any_of(entries,
                                        [&](const auto& entry) { return filter.matches(entry); })) {
                    patterns.insert(pattern);
                }
            });
        for (const ResourcePattern& pattern : patterns) {
            wanted.add(pattern, i).removed.push_back(filter);
        }
    }
    if (matches > kMatchesMax) {
        kafka::DeleteAclsResponse response;
        response.filter_results.assign(
            filters.size(), {wire_code(ErrorCode::invalid_request),
                             "The filters match too many resources; send fewer at a time",
                             {}});
        call.respond(response);
        return;
    }
    authorization.store.edit(
        std::move(wanted.edits),
        [call, count = filters.size(), parts = std::move(wanted.parts)](
            const auto& edits, const AclStore::Outcomes& outcomes) {
            kafka::DeleteAclsResponse response = deletion_answer(count, edits, parts, outcomes);
            call.respond(response);
        },
        call.asker());
}

}  // namespace

void handle_describe_acls(Services& services, kafka::DescribeAclsRequest request,
                          Call<kafka::DescribeAclsRequest> call) {
    Authorization* authorization = services.authorization;
    if (authorization == nullptr) {
        call.respond({.error_code = wire_code(ErrorCode::security_disabled),
                      .error_message = kNoAuthorizer});
        return;
    }
    authorization->store.catch_up([authorization, call, filter = kafka::filter_of(request)] {
        call.respond(describe_acls(authorization->authorizer, filter));
    });
}

void handle_create_acls(Services& services, kafka::CreateAclsRequest request,
                        Call<kafka::CreateAclsRequest> call) {
    kafka::CreateAclsResponse response;
    if (services.authorization == nullptr) {
        response.results.assign(request.creations.size(),
                                {wire_code(ErrorCode::security_disabled), kNoAuthorizer});
        call.respond(response);
        return;
    }
    Edits wanted;
    for (const auto& creation : request.creations) {
        const kafka::AclBinding binding = kafka::binding_of(creation);
        if (const Status valid = acl::check_binding(binding); !valid) {
            response.results.push_back(
                {wire_code(ErrorCode::invalid_request), valid.error().message});
            continue;
        }
        wanted.add(binding.pattern, response.results.size()).added.insert(binding.entry);
        response.results.push_back({0, std::nullopt});
    }
    services.authorization->store.edit(
        std::move(wanted.edits),
        [call, response = std::move(response), parts = std::move(wanted.parts)](
            const auto& edits, const AclStore::Outcomes& outcomes) mutable {
            for (std::size_t i = 0; i < edits.size(); ++i) {
                if (outcomes[i]) {
                    continue;
                }
                for (const std::size_t part : parts[i]) {
                    set_error(response.results[part], edits[i].pattern, outcomes[i].error());
                }
            }
            call.respond(response);
        },
        call.asker());
}

void handle_delete_acls(Services& services, kafka::DeleteAclsRequest request,
                        Call<kafka::DeleteAclsRequest> call) {
    Authorization* authorization = services.authorization;
    if (authorization == nullptr) {
        kafka::DeleteAclsResponse response;
        response.filter_results.assign(
            request.filters.size(), {wire_code(ErrorCode::security_disabled), kNoAuthorizer, {}});
        call.respond(response);
        return;
    }
    auto filters = to_vector<AclFilter>(
        request.filters, [](const auto& filter) { return kafka::filter_of(filter); });
    authorization->store.catch_up([authorization, call, filters = std::move(filters)] {
        delete_acls(*authorization, filters, call);
    });
}

}  // namespace millrace::broker::api
