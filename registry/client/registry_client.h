// Requests to a schema registry with Confluent's API. It belongs to one loop, which never waits.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "registry/client/client_settings.h"

namespace millrace::registry {

inline constexpr std::size_t kAnswerBytesMax = 16 << 20;

class RegistryClient {
 public:
    // Gets the body of an answer with a status of 2xx. It runs in a later turn of the loop, and
    // never after the client is destroyed. Errors, with the registry's own message: not_found (404xx),
    // conflict (409), invalid_argument (other refusals; `is_denied` for 401 and 403), too_large,
    // busy, and connection_lost or timed_out once every URL has failed.
    using Callback = std::function<void(Result<std::string>)>;

    virtual ~RegistryClient() = default;

    virtual const ClientSettings& settings() const = 0;
    // The target is a path with its query, such as /subjects/a%2Fb/versions?deleted=true. Pass each
    // name through runtime::percent_encode.
    virtual void get(std::string target, Callback then) = 0;
    // The request may be repeated at another URL.
    virtual void post(std::string target, std::string json, Callback then) = 0;
    virtual void remove(std::string target, Callback then) = 0;
};

// Whether the registry could not be reached or could not answer, so that a later try may succeed.
bool is_outage(const Error& error);

// It starts no thread and sends nothing before the first request.
std::unique_ptr<RegistryClient> make_registry_client(runtime::Loop& loop, runtime::Network& network,
                                                     ClientSettings settings);

}  // namespace millrace::registry
