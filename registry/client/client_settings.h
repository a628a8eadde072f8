// Where a schema registry is and how to log in to it, from the properties of Confluent's clients.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/http/url_client.h"
#include "lib/runtime/file_system.h"

namespace millrace::registry {

struct RegistryAddress {
    std::string origin;         // such as https://registry:8081, without a user or a password
    std::string path;           // empty, or a prefix such as /apis/ccompat/v7 or /contexts/.staging
    std::string authorization;  // the header for a login in this URL, which no other URL gets
};

struct ClientSettings {
    std::vector<RegistryAddress> addresses;  // at least one
    runtime::UrlClientOptions http;          // without base_url
    runtime::HttpHeaders headers;            // these hold the credentials
    std::size_t retries = 0;  // further rounds through all URLs, unless the last one timed out
    Duration retry_wait = 1s;

    // The URLs without credentials, for messages and pages.
    std::string shown_urls() const;
};

using FindSetting = std::function<std::optional<std::string>(std::string_view key)>;

// Reads schema.registry.url (a list, which may hold user:password@), schema.registry.ssl.*, and with
// or without "schema.registry." the properties of logins, timeouts and retries. It reads the
// stores, so call it at the start.
// Returns nothing without a URL. An error names the property, and never holds a password.
Result<std::optional<ClientSettings>> read_client_settings(const FindSetting& find,
                                                           runtime::FileSystem& files);

// Whether read_client_settings may ask for this property.
bool is_client_setting(std::string_view key);

}  // namespace millrace::registry
