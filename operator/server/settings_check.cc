#include "operator/server/settings_check.h"

#include <array>
#include <charconv>
#include <memory>

#include "lib/base/text.h"
#include "lib/runtime/count_down.h"
#include "lib/runtime/version.h"
#include "lib/sasl/gss_library.h"

namespace millrace::kube_operator::server {
namespace {

// The numbers of a text such as "v1.2.3-rc1". They are all 0 if it has another form.
std::array<int, 3> version_numbers(std::string_view text) {
    std::array<int, 3> numbers{};
    const auto parts = split_text(text.substr(text.starts_with('v') ? 1 : 0), '.');
    for (std::size_t i = 0; parts.size() > 1 && i < std::min(parts.size(), numbers.size()); ++i) {
        std::from_chars(parts[i].data(), parts[i].data() + parts[i].size(), numbers.at(i));
    }
    return numbers;
}

bool is_newer_than_operator(const SettingsQuestion& question) {
    std::string_view name = question.image;
    name = name.substr(0, name.find('@'));
    name = name.substr(name.rfind('/') + 1);
    const std::string_view tag = name.contains(':') ? name.substr(name.find(':') + 1) : "";
    return std::max(version_numbers(tag), version_numbers(question.version)) >
           version_numbers(runtime::version());
}

void check_texts(ConfigCheck& check, resources::Role role, const SettingsTexts& texts,
                 SettingsChecked then) {
    const auto refused = std::make_shared<std::map<std::string, std::string>>();
    runtime::CountDown checks;
    for (const auto& [key, text] : texts) {
        check.check(role, text, [refused, key, finish = checks.add()](const std::string& problem) {
            if (!problem.empty()) {
                (*refused)[key] = problem;
            }
            finish();
        });
    }
    std::move(checks).wait(
        [refused, then = std::move(then)]() mutable { then(std::move(*refused)); });
}

}  // namespace

void check_settings(ConfigCheck* check, SettingsQuestion question, SettingsChecked then) {
    if (check == nullptr || (!question.has_own_programs && is_newer_than_operator(question))) {
        then({});
        return;
    }
    const SettingsTexts wanted = std::move(question.wanted);
    const resources::Role role = question.role;
    auto confirm = [check, question = std::move(question),
                    then = std::move(then)](SettingsTexts refused) mutable {
        // A library that the operator's image lacks may be in the other one.
        std::erase_if(refused, [&question](const auto& entry) {
            return !question.has_own_programs && entry.second.contains(sasl::gss::kLibraryMissing);
        });
        if (refused.empty() || question.has_own_programs) {
            then(std::move(refused));
            return;
        }
        check_texts(*check, question.role, question.stored,
                    [refused = std::move(refused),
                     then = std::move(then)](const SettingsTexts& refused_stored) mutable {
                        then(refused_stored.empty() ? std::move(refused) : SettingsTexts());
                    });
    };
    check_texts(*check, role, wanted, std::move(confirm));
}

}  // namespace millrace::kube_operator::server
