#include "lib/kafka/admin/link_admin.h"

#include <fmt/format.h>

#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/make_call.h"

namespace millrace::kafka {
namespace {

template <class T>
void ask_about_links(ClusterClient& client, const auto& request, auto read,
                     const std::function<void(Result<T>)>& then) {
    admin::Call<T> call = admin::make_call<T>(TheController{}, request, read);
    call.envelope.needs = Feature::link;
    std::move(call).send(client, [then](Result<T> result) {
        if (admin::refusal_of(result) == ErrorCode::resource_not_found) {
            result.error().code = Errc::not_found;
        }
        then(std::move(result));
    });
}

}  // namespace

// The controller checks a creation before it looks at the level, so a refused link raises nothing.
void alter_link(ClusterClient& client, AlterLinkRequest request,
                const std::function<void(Result<LinkChange>)>& then) {
    static constexpr FeatureInfo kLinks = info_of(Feature::link);
    static constexpr std::int32_t kRaiseTimeoutMs = 60'000;
    constexpr std::size_t kPiece = link_setting::kPieceBytes;
    for (auto& [name, value] : std::exchange(request.settings, {})) {
        for (; value && value->size() > kPiece; value->erase(0, kPiece)) {
            request.settings.push_back({name, value->substr(0, kPiece)});
        }
        request.settings.push_back({name, value});
    }
    const auto change = [&client, request](bool has_raised, const auto& done) {
        const auto read = [=](const auto& got) {
            return LinkChange{got.topics, has_raised, got.note};
        };
        ask_about_links<LinkChange>(client, request, read, done);
    };
    const auto retry = [change, then](Result<admin::Each<std::string>> updated) {
        const Status raised = with_context(fmt::format("cannot raise {}", kLinks.name),
                                           admin::only(std::move(updated)));
        raised ? change(true, then) : then(fail(raised.error()));
    };
    change(false, [&client, retry, then](Result<LinkChange> changed) {
        if (admin::refusal_of(changed) != ErrorCode::feature_update_failed) {
            return then(std::move(changed));
        }
        admin::update_features({{std::string(kLinks.name), kLinks.max_level}}, kRaiseTimeoutMs)
            .send(client, retry);
    });
}

void describe_links(
    ClusterClient& client, DescribeLinksRequest request,
    const std::function<void(Result<std::vector<DescribeLinksResponse::Link>>)>& then) {
    ask_about_links(client, request, &DescribeLinksResponse::links, then);
}

}  // namespace millrace::kafka
