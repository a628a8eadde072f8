#include "registry/api/call.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/api/contract.h"
#include "registry/api/parameters.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

// In a pattern, S is a subject, V a version, I an id and G a GUID.
struct RouteRow {
    std::string_view method;
    std::string_view pattern;
    Route route;
};
constexpr auto kRoutes = std::to_array<RouteRow>({
    {"GET", "schemas/ids/I", Route::schema},
    {"GET", "subjects/S/versions/V", Route::version},
    {"POST", "subjects/S/versions", Route::add_version},
    {"POST", "subjects/S", Route::look_up},
    {"GET", "", Route::root},
    {"GET", "contexts", Route::contexts},
    {"GET", "schemas", Route::schemas},
    {"GET", "schemas/types", Route::types},
    {"GET", "schemas/ids/I/schema", Route::schema_text},
    {"GET", "schemas/ids/I/subjects", Route::subjects_of_id},
    {"GET", "schemas/ids/I/versions", Route::versions_of_id},
    {"GET", "schemas/guids/G", Route::guid},
    {"GET", "schemas/guids/G/ids", Route::ids_of_guid},
    {"GET", "subjects", Route::subjects},
    {"GET", "subjects/S/versions", Route::versions},
    {"GET", "subjects/S/versions/V/schema", Route::version_text},
    {"GET", "subjects/S/versions/V/referencedby", Route::referenced_by},
    {"GET", "subjects/S/metadata", Route::with_metadata},
    {"GET", "take-over", Route::take_over},
    {"DELETE", "subjects/S", Route::delete_subject},
    {"DELETE", "subjects/S/versions/V", Route::delete_version},
    {"POST", "compatibility/subjects/S/versions", Route::test_compatibility},
    {"POST", "compatibility/subjects/S/versions/V", Route::test_compatibility},
    {"GET", "config", Route::config},
    {"GET", "config/S", Route::config},
    {"PUT", "config", Route::set_config},
    {"PUT", "config/S", Route::set_config},
    {"DELETE", "config", Route::delete_config},
    {"DELETE", "config/S", Route::delete_config},
    {"GET", "mode", Route::mode},
    {"GET", "mode/S", Route::mode},
    {"PUT", "mode", Route::set_mode},
    {"PUT", "mode/S", Route::set_mode},
    {"DELETE", "mode", Route::delete_mode},
    {"DELETE", "mode/S", Route::delete_mode},
});

using Segments = std::span<const std::string>;

bool fits(std::string_view pattern, Segments segments) {
    for (const std::string& segment : segments) {
        const std::string_view word = pattern.substr(0, pattern.find('/'));
        if (word.size() != 1 && word != segment) {
            return false;
        }
        pattern.remove_prefix(std::min(word.size() + 1, pattern.size()));
    }
    return pattern.empty();
}

OrRefusal<const RouteRow*> find_route(const runtime::HttpRequest& request, Segments segments) {
    bool is_known = false;
    for (const RouteRow& row : kRoutes) {
        if (fits(row.pattern, segments)) {
            if (row.method == request.method || (row.method == "GET" && request.method == "HEAD")) {
                return &row;
            }
            is_known = true;
        }
    }
    return refuse(is_known ? Code::wrong_method : Code::no_route,
                  fmt::format("This registry has no route {} {}", request.method, request.path));
}

OrRefusal<std::string> checked_subject(std::string_view context, std::string_view given) {
    std::string subject = qualified(context, given);
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
    if (subject.size() > kSubjectBytesMax || !unicode::is_utf8(subject) ||
        std::ranges::any_of(subject, is_control)) {
        return refuse(Code::bad_subject,
                      fmt::format("The subject '{}' is not valid: it must be at most {} bytes of "
                                  "UTF-8 without control characters",
                                  unicode::excerpt(subject), kSubjectBytesMax));
    }
    return subject;
}

Verdict take_segment(Call& call, std::string_view word, const std::string& segment) {
    if (word == "S") {
        call.subject = OR_REFUSE(checked_subject(call.context, segment));
        call.names_context = call.names_context || segment.starts_with(":.");
    } else if (word == "V") {
        call.version =
            segment == "latest" ? kLatestVersion : parse_integer<std::int32_t>(segment).value_or(0);
        if (call.version <= 0 && call.version != kLatestVersion) {
            return refuse(Code::bad_version,
                          fmt::format("The version '{}' is neither a number from 1 to 2147483647 "
                                      "nor \"latest\"",
                                      segment));
        }
    } else if (word == "I") {
        call.id = parse_integer<std::int32_t>(segment);
        if (!call.id) {
            return refuse(Code::no_route, fmt::format("The id '{}' is not a number", segment));
        }
        call.subject = OR_REFUSE(checked_subject(call.context, call.parameter("subject")));
    } else if (word == "G") {
        const auto guid = parse_guid(segment);
        if (!guid) {
            return refuse(Code::no_schema, fmt::format("Schema {} not found", segment));
        }
        call.guid = *guid;
    }
    return {};
}

Verdict check_honoured(Code place, std::string_view name, const std::string& value) {
    const auto lists = [](std::string_view words, std::string_view word) {
        return std::ranges::count(split_text(words, ' '), word) > 0;
    };
    for (const Parameters& row : kParameters) {
        if (row.code == place && row.honoured != "*" && row.names.contains(name) &&
            lists(row.names, name) && !value.empty() && !lists(row.honoured, lower_case(value))) {
            return refuse(place, fmt::format("This registry does not have {}={}; leave it out",
                                             name, unicode::excerpt(value)));
        }
    }
    return {};
}

Verdict take_query(Call& call, const runtime::HttpRequest& request) {
    for (const auto& [name, value] : call.query) {
        if (name != "force" || call.route != Route::set_mode) {
            OR_REFUSE(check_honoured(kInQuery, name, value));
        }
    }
    // The nth key belongs to the nth value.
    if (const auto repeated = request.headers.find(":query"); repeated != request.headers.end()) {
        std::map<std::string_view, std::vector<std::string>> all;
        for (const std::string_view pair : split_text(repeated->second, '&')) {
            const auto parts = split_text(pair, '=', 2);
            all[parts[0]].push_back(runtime::percent_decode(parts.back(), true).value_or(""));
        }
        for (std::size_t at = 0; at < std::min(all["key"].size(), all["value"].size()); ++at) {
            call.properties[all["key"][at]] = all["value"][at];
        }
    } else if (call.query.contains("key")) {
        call.properties[call.parameter("key")] = call.parameter("value");
    }
    return {};
}

Status take_content(Call& call, OrderedJson& object) {
    call.keeps_latest_schema =
        call.route == Route::add_version && json_in(object, "schema").empty() &&
        !(json_in(object, "metadata").empty() && json_in(object, "ruleSet").empty());
    if (call.keeps_latest_schema) {
        object.children.push_back({.kind = OrderedJson::Kind::string, .key = "schema"});
        object.index_keys();
    }
    call.content = TRY(Content::read(object));
    call.content.metadata = TRY(canonical_metadata(call.content.metadata));
    call.content.rules = TRY(canonical_rules(call.content.rules));
    return {};
}

Verdict take_body(Call& call, std::string_view body) {
    const bool has_schema = call.route == Route::look_up || call.route == Route::add_version ||
                            call.route == Route::test_compatibility;
    if (!has_schema && call.route != Route::set_config && call.route != Route::set_mode) {
        return {};
    }
    auto object = read_object(body);
    if (!object) {
        return refuse(Code::bad_request, "The body is not valid: " + object.error().message);
    }
    for (const OrderedJson& member : object->children) {
        OR_REFUSE(check_honoured(has_schema ? kInSchema : kInConfig, member.key,
                                 member.key == "schema" ? "" : json_in(*object, member.key)));
    }
    if (!has_schema) {
        call.settings = std::move(*object);
        return {};
    }
    if (const Status taken = take_content(call, *object); !taken) {
        return refuse(Code::bad_schema, "Invalid schema: " + taken.error().message);
    }
    if (call.route == Route::add_version) {
        if (name_in_context(call.subject).empty()) {
            return refuse(Code::bad_subject, "The subject names only a context");
        }
        // Clients send -1 or 0 for none. The version -1 alone asks for the latest.
        const auto id = number_in(*object, "id");
        call.id = id > 0 ? id : std::nullopt;
        call.version = std::max(number_in(*object, "version").value_or(0),
                                id.value_or(0) != 0 ? 0 : kLatestVersion);
    }
    return {};
}

}  // namespace

std::string undecoded_path(const runtime::HttpRequest& request) {
    for (const char* const name : {":path", kForwardedHeader}) {
        const std::string* const path = find_value(request.headers, name);
        if (path != nullptr && runtime::percent_decode(*path) == request.path) {
            return *path;
        }
    }
    return runtime::percent_encode(request.path, "/");
}

OrRefusal<Call> Call::read(const runtime::HttpRequest& request) {
    std::vector<std::string> all = words_of(undecoded_path(request), "/");
    for (std::string& segment : all) {
        segment = runtime::percent_decode(segment).value_or("");
    }
    Call call{.context = std::string(kDefaultContext),
              .query = request.query,
              .is_forwarded = request.headers.contains(kForwardedHeader)};
    Segments segments = all;
    if (segments.size() > 2 && segments[0] == "contexts") {
        const std::string name(trim_text(segments[1], ":"));
        call.context = context_of((name.starts_with('.') ? ":" : ":.") + name);
        call.subject = OR_REFUSE(checked_subject(call.context, ""));
        call.names_context = true;
        segments = segments.subspan(2);
    }
    const RouteRow* const row = OR_REFUSE(find_route(request, segments));
    call.route = row->route;
    const auto words = split_text(row->pattern, '/');
    for (std::size_t at = 0; at < segments.size(); ++at) {
        OR_REFUSE(take_segment(call, words[at], segments[at]));
    }
    call.context = context_of(call.subject);
    call.may_be_old_java = value_or(request.headers, "user-agent", "").contains("Java/") &&
                           !request.headers.contains(kUnknownMembersHeader);
    OR_REFUSE(take_query(call, request));
    OR_REFUSE(take_body(call, request.body));
    return call;
}

std::string Call::parameter(const std::string& name) const {
    return value_or(query, name, "");
}

bool Call::flag(const std::string& name) const {
    return lower_case(parameter(name)) == "true";
}

}  // namespace millrace::registry
