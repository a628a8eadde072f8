#include "operator/kube/api_client.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/json.h"
#include "lib/http/http_client.h"
#include "operator/kube/json_text.h"
#include "operator/kube/watch_decoder.h"

namespace millrace::kube_operator::kube {
namespace {

constexpr unsigned kWatchesMax = 512;  // one for each kind in each namespace
constexpr unsigned kRequestsAtOnce = 16;
constexpr unsigned kPageItems = 500;
constexpr std::size_t kListBytesMax = 64 << 20;  // of all pages together

using Json = nlohmann::json;
using runtime::HttpRequest;
using runtime::HttpResponse;

constexpr const char* kAccountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount";
constexpr const char* kJson = "application/json";

Errc code_of(int status, const std::string& reason) {
    switch (status) {
        case 404:
        case 410:
            return Errc::not_found;
        case 409:
            return reason == "AlreadyExists" ? Errc::already_exists : Errc::conflict;
        case 413:
            return Errc::too_large;
        case 504:
            return Errc::timed_out;
        default:
            return status == 429 || status >= 500 ? Errc::busy : Errc::invalid_argument;
    }
}

bool is_forbidden_by_budget(const Json& status) {
    const Json& causes = value_at(status, {"details", "causes"});
    return std::any_of(causes.begin(), causes.end(), [](const Json& cause) {
        return text_at(cause, {"reason"}) == "DisruptionBudget";
    });
}

// The pause that an overloaded server asks for. An eviction that a disruption budget forbids has
// the status 429 too, and is a real refusal.
std::optional<Duration> requested_pause(const HttpResponse& response) {
    constexpr std::int64_t kSecondsMax = 60;
    const auto header = response.headers.find("retry-after");
    const bool has_header = header != response.headers.end();
    if (response.status == 429 ? is_forbidden_by_budget(json_or_null(response.body))
                               : response.status != 503 || !has_header) {
        return std::nullopt;
    }
    const std::int64_t seconds = has_header ? java::parse_int64(header->second).value_or(1) : 1;
    return std::chrono::seconds(std::clamp<std::int64_t>(seconds, 1, kSecondsMax));
}

// The namespace in the path of a request. It is empty for a request about all namespaces.
std::string namespace_in(std::string_view path) {
    constexpr std::string_view kMark = "/namespaces/";
    const std::size_t at = path.find(kMark);
    path = at == std::string_view::npos ? "" : path.substr(at + kMark.size());
    return std::string(path.substr(0, path.find('/')));
}

Error response_error(const HttpResponse& response) {
    const Result<Json> status = parse_json(response.body);
    const std::string message = status ? text_at(*status, {"message"}) : std::string();
    const std::string reason = status ? text_at(*status, {"reason"}) : std::string();
    const std::string text =
        message.empty() ? fmt::format("the API server answered {}", response.status) : message;
    const bool is_overloaded = requested_pause(response).has_value();
    return {.code = is_overloaded ? Errc::overloaded : code_of(response.status, reason),
            .message = is_overloaded ? "the API server is overloaded: " + text : text,
            .peer_code = response.status};
}

Result<Json> read_object(const Result<HttpResponse>& response) {
    if (!response) {
        return fail(response.error());
    }
    if (!response->ok()) {
        return fail(response_error(*response));
    }
    Json value = TRY(parse_json(response->body));
    if (!value.is_object()) {
        return fail(Errc::malformed, "the API server answered with something else than an object");
    }
    return value;
}

Result<JsonPtr> read_answer(const Result<HttpResponse>& response) {
    return std::make_shared<const Json>(TRY(read_object(response)));
}

// A list that is read page by page, so that only what is kept of its items takes memory.
struct Listing {
    HttpRequest request;
    Client::Reply reply;
    Json items = Json::array();
    std::size_t bytes = 0;

    // The whole list after its last page. Null before that: the request then asks for the next one.
    Result<JsonPtr> take(const Result<HttpResponse>& response) {
        constexpr int kGone = 410;
        if (response && response->status == kGone && request.query.erase("continue") > 0) {
            // The server has forgotten the version of the first page. One piece cannot fail like that.
            request.query.erase("limit");
            items.clear();
            bytes = 0;
            return JsonPtr();
        }
        Json page = TRY(read_object(response));
        bytes += response->body.size();
        if (bytes > kListBytesMax) {
            return fail(Errc::too_large, fmt::format("the list is above {} bytes", kListBytesMax));
        }
        if (!page["items"].is_array()) {
            return fail(Errc::malformed, "the API server answered with a list without items");
        }
        for (Json& item : page["items"]) {
            if (value_at(item, {"metadata"}).is_object()) {
                item["metadata"].erase("managedFields");
            }
            items.push_back(std::move(item));
        }
        request.query["continue"] = text_at(page, {"metadata", "continue"});
        if (!request.query["continue"].empty()) {
            return JsonPtr();
        }
        page["items"] = std::move(items);
        return std::make_shared<const Json>(std::move(page));
    }
};

class HttpWatch final : public Watch {
 public:
    explicit HttpWatch(WatchHandler handler) : x_handler(std::move(handler)) {}

    // note sees the last response before the handler does.
    void open(runtime::HttpClient& http, HttpRequest request,
              std::function<void(const Result<HttpResponse>&)> note) {
        x_stream = http.stream(
            std::move(request), [this](std::string_view line) { take_line(line); },
            [this, note = std::move(note)](Result<HttpResponse> response) {
                note(response);
                end(std::move(response));
            });
    }

 private:
    void take_line(std::string_view line) {
        if (line.empty() || x_failure) {
            return;
        }
        Result<WatchEvent> event = decode_watch_line(line);
        if (!event) {
            // The stream is still calling; it is ended from its own end or when this watch goes.
            x_failure = std::move(event).error();
            return;
        }
        x_handler.on_event(event->kind, std::move(event->object));
    }

    void end(Result<HttpResponse> response) {
        const auto handler = x_handler.on_end;
        if (x_failure) {
            handler(fail(*x_failure));
        } else if (!response) {
            handler(fail(std::move(response).error()));
        } else if (!response->ok()) {
            handler(fail(response_error(*response)));
        } else {
            handler({});
        }
    }

    WatchHandler x_handler;
    std::optional<Error> x_failure;
    std::unique_ptr<runtime::HttpStream> x_stream;
};

class ApiClient final : public Client {
 public:
    ApiClient(runtime::Runtime& runtime, const ApiServerAddress& server, ClientOptions options)
        : x_loop(runtime.loop), x_options(std::move(options)) {
        runtime::HttpClientOptions http;
        http.base_url =
            (server.tls ? "https://" : "http://") + host_and_port(server.host, server.port);
        http.ca_file = server.ca_file;
        http.token_file = server.token_file;
        http.read_timeout = x_options.request_timeout;
        http.threads = kRequestsAtOnce;
        http.streams_max = kWatchesMax;
        http.stream_silence = x_options.watch_silence;
        x_http = runtime::make_http_client(runtime.loop, std::move(http));
    }

    void get(const ResourceType& type, const ObjectName& name, Reply reply) override {
        start({.method = "GET", .path = object_path(type, name, Subresource::none)},
              std::move(reply));
    }

    void list(const ResourceType& type, const ListScope& scope, Reply reply) override {
        HttpRequest request = collection_request(type, scope);
        request.query["limit"] = std::to_string(scope.limit == 0 ? kPageItems : scope.limit);
        if (scope.limit != 0) {
            start(std::move(request), std::move(reply));
            return;
        }
        read_page(std::make_unique<Listing>(std::move(request), std::move(reply)));
    }

    void create(const ResourceType& type, JsonPtr object, Reply reply) override {
        HttpRequest request =
            with_body("POST", collection_path(type, name_of(*object).name_space), kJson, object);
        start(std::move(request), std::move(reply));
    }

    void replace(const ResourceType& type, JsonPtr object, Subresource subresource,
                 Reply reply) override {
        start(with_body("PUT", object_path(type, name_of(*object), subresource), kJson, object),
              std::move(reply));
    }

    void apply(const ResourceType& type, JsonPtr object, const ApplyOptions& options,
               Reply reply) override {
        HttpRequest request =
            with_body("PATCH", object_path(type, name_of(*object), options.subresource),
                      "application/apply-patch+yaml", object);
        if (options.force) {
            request.query["force"] = "true";
        }
        if (options.dry_run) {
            request.query["dryRun"] = "All";
        }
        start(std::move(request), std::move(reply));
    }

    void merge_patch(const ResourceType& type, const ObjectName& name, JsonPtr patch,
                     Subresource subresource, Reply reply) override {
        start(with_body("PATCH", object_path(type, name, subresource),
                        "application/merge-patch+json", patch),
              std::move(reply));
    }

    void remove(const ResourceType& type, const ObjectName& name, const DeleteOptions& options,
                Reply reply) override {
        Json body = {
            {"kind", "DeleteOptions"}, {"apiVersion", "v1"}, {"propagationPolicy", "Background"}};
        if (!options.uid.empty()) {
            body["preconditions"] = {{"uid", options.uid}};
        }
        if (options.grace_period_seconds) {
            body["gracePeriodSeconds"] = *options.grace_period_seconds;
        }
        send("DELETE", object_path(type, name, Subresource::none), body, std::move(reply));
    }

    void evict(const ObjectName& pod, const std::string& uid, Reply reply) override {
        static const ResourceType kPods = {"", "v1", "pods", "Pod", true};
        const Json body = {{"apiVersion", "policy/v1"},
                           {"kind", "Eviction"},
                           {"metadata", {{"name", pod.name}, {"namespace", pod.name_space}}},
                           {"deleteOptions", {{"preconditions", {{"uid", uid}}}}}};
        send("POST", object_path(kPods, pod, Subresource::none) + "/eviction", body,
             std::move(reply));
    }

    std::unique_ptr<Watch> watch(const ResourceType& type, const ListScope& scope,
                                 const std::string& resource_version,
                                 WatchHandler handler) override {
        HttpRequest request = collection_request(type, scope);
        request.query["watch"] = "true";
        request.query["allowWatchBookmarks"] = "true";
        request.query["resourceVersion"] = resource_version;
        const auto seconds =
            std::chrono::duration_cast<std::chrono::seconds>(x_options.watch_timeout).count();
        request.query["timeoutSeconds"] = std::to_string(seconds);
        auto out = std::make_unique<HttpWatch>(std::move(handler));
        out->open(*x_http, std::move(request),
                  std::bind_front(&ApiClient::note_pause, this, scope.name_space));
        return out;
    }

    Duration retry_after(const std::string& name_space) const override {
        const auto found = x_paused_until.find(name_space);
        return found == x_paused_until.end() ? Duration()
                                             : std::max(Duration(), found->second - x_loop.now());
    }

 private:
    void note_pause(const std::string& name_space, const Result<HttpResponse>& response) {
        if (const auto pause = response ? requested_pause(*response) : std::nullopt) {
            const Instant now = x_loop.now();
            std::erase_if(x_paused_until, [now](const auto& one) { return one.second <= now; });
            Instant& until = x_paused_until[name_space];
            until = std::max(until, now + *pause);
        }
    }

    HttpRequest collection_request(const ResourceType& type, const ListScope& scope) const {
        HttpRequest request{.path = collection_path(type, scope.name_space)};
        if (!scope.label_selector.empty()) {
            request.query["labelSelector"] = scope.label_selector;
        }
        if (!scope.field_selector.empty()) {
            request.query["fieldSelector"] = scope.field_selector;
        }
        identify(request);
        return request;
    }

    void identify(HttpRequest& request) const {
        request.headers["user-agent"] = x_options.field_manager + "/1";
        request.headers["accept"] = kJson;
    }

    HttpRequest with_body(const char* method, std::string path, const char* type,
                          const JsonPtr& body) const {
        HttpRequest request{.method = method, .path = std::move(path), .body = to_text(*body)};
        request.headers["content-type"] = type;
        request.query["fieldManager"] = x_options.field_manager;
        return request;
    }

    void send(const char* method, std::string path, const Json& body, Reply reply) {
        HttpRequest request{.method = method, .path = std::move(path), .body = to_text(body)};
        request.headers["content-type"] = kJson;
        start(std::move(request), std::move(reply));
    }

    void start(HttpRequest request, Reply reply) {
        identify(request);
        std::string name_space = namespace_in(request.path);
        x_http->request(std::move(request),
                        [this, name_space = std::move(name_space),
                         reply = std::move(reply)](Result<HttpResponse> response) mutable {
                            note_pause(name_space, response);
                            reply(read_answer(response));
                        });
    }

    void read_page(std::unique_ptr<Listing> listing) {
        HttpRequest request = listing->request;
        x_http->request(std::move(request), [this, listing = std::move(listing)](
                                                const Result<HttpResponse>& response) mutable {
            note_pause(namespace_in(listing->request.path), response);
            Result<JsonPtr> whole = listing->take(response);
            whole && !*whole ? read_page(std::move(listing)) : listing->reply(std::move(whole));
        });
    }

    runtime::Loop& x_loop;
    ClientOptions x_options;
    std::map<std::string, Instant> x_paused_until;  // by namespace
    std::unique_ptr<runtime::HttpClient> x_http;
};

}  // namespace

bool is_overload(const Error& error) {
    return error.code == Errc::overloaded;
}

std::string ResourceType::api_version() const {
    return group.empty() ? version : group + "/" + version;
}

std::string ObjectName::to_string() const {
    return name_space.empty() ? name : name_space + "/" + name;
}

std::string collection_path(const ResourceType& type, const std::string& name_space) {
    const std::string root = type.group.empty()
                                 ? "/api/" + type.version
                                 : fmt::format("/apis/{}/{}", type.group, type.version);
    return type.namespaced && !name_space.empty()
               ? fmt::format("{}/namespaces/{}/{}", root, name_space, type.plural)
               : fmt::format("{}/{}", root, type.plural);
}

std::string object_path(const ResourceType& type, const ObjectName& name, Subresource subresource) {
    // In the order of Subresource.
    constexpr std::array<std::string_view, 4> kSuffixes{"", "/status", "/scale", "/resize"};
    static_assert(kSuffixes.size() == static_cast<std::size_t>(Subresource::resize) + 1);
    return fmt::format("{}/{}{}", collection_path(type, name.name_space), name.name,
                       kSuffixes.at(static_cast<std::size_t>(subresource)));
}

Result<ApiServerAddress> address_in_cluster(const std::map<std::string, std::string>& environment,
                                            runtime::FileSystem& files) {
    auto value = [&environment](const char* name) {
        auto found = environment.find(name);
        return found == environment.end() ? std::string() : found->second;
    };
    ApiServerAddress out;
    out.host = value("KUBERNETES_SERVICE_HOST");
    const std::string port = value("KUBERNETES_SERVICE_PORT");
    const auto read = std::from_chars(port.data(), port.data() + port.size(), out.port);
    if (out.host.empty() || port.empty() || read.ec != std::errc()) {
        return fail(
            Errc::not_found,
            "not in a cluster: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set");
    }
    out.tls = true;
    out.ca_file = runtime::join_path(kAccountDirectory, "ca.crt");
    out.token_file = runtime::join_path(kAccountDirectory, "token");
    for (const std::string& file : {out.ca_file, out.token_file}) {
        if (!files.exists(file)) {
            return fail(Errc::not_found,
                        fmt::format("the service account's file {} is missing", file));
        }
    }
    return out;
}

std::unique_ptr<Client> make_api_client(runtime::Runtime& runtime, const ApiServerAddress& server,
                                        const ClientOptions& options) {
    return std::make_unique<ApiClient>(runtime, server, options);
}

}  // namespace millrace::kube_operator::kube
