#include "registry/api/dependencies.h"

#include <fmt/format.h>

#include <set>

#include "registry/api/routes.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

struct DependencyWalk {
    const State& state;
    std::set<std::pair<std::string_view, const StoredContent*>> seen;
    Dependencies found;
    std::size_t bytes = 0;
    std::size_t steps = 0;

    Verdict visit(std::string_view context, const Content& content, std::size_t depth) {
        for (const Reference& reference : content.references) {
            if (++steps > kReferencesMax) {
                return refuse(Code::bad_schema,
                              fmt::format("Invalid schema: it has more than {} references, with "
                                          "those of the schemas that it refers to",
                                          kReferencesMax));
            }
            const std::string subject = qualified(context, reference.subject);
            const Version* const version =
                find_version(state, subject, reference.version, reference.version > 0)
                    .value_or(nullptr);
            if (version == nullptr) {
                return refuse(Code::bad_schema,
                              fmt::format("Invalid schema: the reference {} names version {} of "
                                          "the subject '{}', which does not exist",
                                          reference.name, reference.version, subject));
            }
            if (!seen.emplace(reference.name, version->content.get()).second) {
                continue;
            }
            bytes += version->content->text.size();
            if (depth == kReferenceDepthMax || seen.size() > kDependenciesMax ||
                bytes > kDependencyBytesMax) {
                return refuse(
                    Code::bad_schema,
                    fmt::format("Invalid schema: its references pass the limit of {} levels, {} "
                                "schemas or {} bytes",
                                kReferenceDepthMax, kDependenciesMax, kDependencyBytesMax));
            }
            OR_REFUSE(visit(context_of(subject), *version->content, depth + 1));
            found.push_back({reference.name, version->content});
        }
        return {};
    }
};

}  // namespace

std::size_t cost_of(const Content& content, const Dependencies& dependencies) {
    constexpr std::size_t kBytesPerReference = 256;
    std::size_t bytes = content.text.size() + (content.references.size() * kBytesPerReference);
    for (const Dependency& dependency : dependencies) {
        bytes += cost_of(*dependency.content, {});
    }
    return bytes;
}

OrRefusal<Dependencies> dependencies_of(const State& state, std::string_view context,
                                        const Content& content) {
    DependencyWalk walk{.state = state};
    OR_REFUSE(walk.visit(context, content, 0));
    return std::move(walk.found);
}

}  // namespace millrace::registry
