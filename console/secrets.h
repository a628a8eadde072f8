// Finds passwords, keys and tokens in what the console would show. Pure. In doubt it hides too much.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace millrace::console {

inline constexpr std::string_view kHidden = "[hidden]";

// Whether a name such as "ssl.key.password" or "apiKey" suggests that its value is a secret.
bool names_secret(std::string_view name);
// Whether a value contains a secret: "password=...", a private key, or a URL with a password.
bool embeds_secret(std::string_view value);

// The data of a znode as it may be shown. In a JSON document, only the secrets are replaced by
// kHidden. For other data with a secret, and for a path that suggests one, the result is empty.
std::optional<std::string> screen_znode(std::string_view path, std::string_view data);

// A log, or JSON Lines. A line with a secret is replaced by kHidden; in JSON, only the secret is.
std::string screen_lines(std::string_view text);

// The ID of an ACL entry without the password hash that the digest scheme has in it.
std::string screen_acl_id(std::string_view scheme, std::string_view id);

}  // namespace millrace::console
