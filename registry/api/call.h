// A request of the REST API, read and checked as far as that is possible without the state.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lib/http/http.h"
#include "registry/api/reply.h"
#include "registry/state/content.h"

namespace millrace::registry {

inline constexpr std::size_t kRequestBytesMax = 2 << 20;
inline constexpr std::int32_t kLatestVersion = -1;
// A replica sets it when it forwards a request. Its value is the undecoded path.
inline constexpr const char* kForwardedHeader = "x-millrace-forwarded";
inline constexpr const char* kUnknownMembersHeader = "confluent-accept-unknown-properties";

enum class Route : std::uint8_t {
    root,
    types,
    contexts,
    schemas,
    schema,
    schema_text,
    subjects_of_id,
    versions_of_id,
    guid,
    ids_of_guid,
    subjects,
    versions,
    version,
    version_text,
    referenced_by,
    with_metadata,
    take_over,
    config,
    mode,
    look_up,
    test_compatibility,
    // The routes from here on change the state.
    add_version,
    delete_subject,
    delete_version,
    set_config,
    delete_config,
    set_mode,
    delete_mode,
};

struct Call {
    Route route = Route::root;
    std::string context;
    std::string subject;       // qualified; empty: global, or none
    std::int32_t version = 0;  // 0: none is given
    std::optional<std::int32_t> id;
    Guid guid{};
    std::map<std::string, std::string> query;
    std::map<std::string, std::string> properties;  // of with_metadata
    Content content;                                // of the routes that take a schema
    OrderedJson settings;                           // of set_config and set_mode
    bool is_forwarded = false;
    bool may_be_old_java = false;  // a Java client that does not say that it skips unknown members
    bool names_context = false;    // in its path, even if that is the default context
    bool keeps_latest_schema = false;  // the content has only metadata or rules

    static OrRefusal<Call> read(const runtime::HttpRequest& request);

    bool is_change() const { return route >= Route::add_version; }
    // Whether the parameter is true, in any case of letters.
    bool flag(const std::string& name) const;
    std::string parameter(const std::string& name) const;
};

// The path in which a slash of a subject is still %2F.
std::string undecoded_path(const runtime::HttpRequest& request);

}  // namespace millrace::registry
