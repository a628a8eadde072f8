#include "operator/local/apiserver/list_page.h"

#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "operator/kube/json_text.h"
#include "operator/local/apiserver/request_path.h"

namespace millrace::kube_operator::local {
namespace {

// "REVISION:NAMESPACE/NAME".
ApiResult<PageRequest> read_token(const std::string& token, const std::string& resource) {
    const std::size_t colon = token.find(':');
    const std::size_t slash = token.find('/');
    const auto revision = parse_integer<std::uint64_t>(token.substr(0, colon));
    if (!revision || colon == std::string::npos || slash == std::string::npos || slash < colon) {
        return refuse(bad_request("continue key is not valid: " + token));
    }
    ObjectKey after{resource, token.substr(colon + 1, slash - colon - 1), token.substr(slash + 1)};
    return PageRequest{.after = std::move(after), .revision = *revision};
}

}  // namespace

ApiResult<PageRequest> read_page(const std::map<std::string, std::string>& query,
                                 const std::string& resource, const Store& store) {
    PageRequest page;
    page.revision = store.revision();
    const std::string token = value_or_empty(query, "continue");
    const std::string version = value_or_empty(query, "resourceVersion");
    if (!token.empty()) {
        page = API_TRY(read_token(token, resource));
        if (!store.changes_after(page.revision)) {
            return refuse(
                gone("The provided continue parameter is too old to display a consistent "
                     "list result. Start a new list without the continue parameter."));
        }
    } else if (!version.empty()) {
        const auto asked = parse_integer<std::uint64_t>(version);
        if (!asked) {
            return refuse(bad_request("invalid resource version " + version));
        }
        if (*asked > store.revision()) {
            return refuse(from_the_future(*asked, store.revision()));
        }
        if (value_or_empty(query, "resourceVersionMatch") == "Exact" &&
            *asked != store.revision()) {
            return refuse(gone("The resourceVersion for the provided list is too old."));
        }
    }
    const std::string limit = value_or_empty(query, "limit");
    if (!limit.empty()) {
        const auto count = parse_integer<std::uint64_t>(limit);
        if (!count) {
            return refuse(bad_request("invalid limit " + limit));
        }
        page.limit = static_cast<std::size_t>(*count);
    }
    return page;
}

std::string page_token(std::uint64_t revision, const nlohmann::json& last) {
    const kube::ObjectName name = kube::name_of(last);
    return fmt::format("{}:{}/{}", revision, name.name_space, name.name);
}

}  // namespace millrace::kube_operator::local
