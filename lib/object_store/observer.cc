#include "lib/object_store/observer.h"

#include <fmt/format.h>

#include <utility>

#include "lib/base/log.h"
#include "lib/base/unicode.h"
#include "lib/object_store/documents.h"

namespace millrace::object_store {
namespace {

// A rule may concern only some objects, so one answer without it does not withdraw it.
constexpr Duration kAnnouncementLife = std::chrono::hours(1);
// A slower answer says too little about the store's clock.
constexpr Duration kDatedAnswerTimeMax = 60s;

struct Announcement {
    Rule rule;
    const char* header;
    std::string_view harmless = {};  // a value that announces nothing
    // Some stores send the header in any case, so it counts only if the bucket cannot be asked.
    bool is_doubtful = false;
};

constexpr std::array kAnnouncements{
    Announcement{Rule::expiry, "x-amz-expiration", "NotImplemented"},
    Announcement{Rule::expiry, "x-goog-expiration"},
    Announcement{Rule::lock, "x-amz-object-lock-mode"},
    Announcement{Rule::lock, "x-amz-object-lock-legal-hold", "OFF"},
    Announcement{Rule::lock, "x-ms-immutability-policy-until-date"},
    Announcement{Rule::lock, "x-ms-has-immutability-policy", "false"},
    Announcement{Rule::lock, "x-ms-has-legal-hold", "false"},
    Announcement{Rule::versioning, "x-amz-version-id", "null", true},
    Announcement{Rule::versioning, "x-ms-version-id"},
    Announcement{Rule::versioning, "x-ms-delete-type-permanent", "true"},
};

struct RuleWords {
    std::string BucketRules::* field;
    std::string_view what;
    std::string_view advice;
};

// In the order of Rule.
constexpr std::array kRuleWords{
    RuleWords{&BucketRules::expiry, "a lifecycle rule of the bucket expires or archives objects",
              "so records will be lost; remove the rule, or limit it to another prefix"},
    RuleWords{&BucketRules::lock, "the bucket locks objects",
              "so deleted records are kept until their lock ends; allow for that time and space"},
    RuleWords{&BucketRules::versioning, "the bucket keeps versions of deleted objects",
              "so they are erased only by a rule for noncurrent versions; check that it has one"},
};

}  // namespace

std::vector<std::string> BucketRules::all() const {
    std::vector<std::string> rules{expiry, lock, versioning};
    std::erase(rules, "");
    return rules;
}

void Observer::hear(const runtime::ReceivedResponse& answer, Instant sent) {
    const Instant now = x_loop.now();
    const auto date = read_http_time(answer.header("date"));
    // An answer with an age comes from a cache, and has the date of the original.
    if (date && now - sent < kDatedAnswerTimeMax && answer.header("age").empty()) {
        x_loop.clock_verdict().hear(ClockVerdict::Witness::store, *date, now);
    }
    for (const Announcement& sign : kAnnouncements) {
        Evidence& evidence = x_evidence.at(std::to_underlying(sign.rule));
        const std::string_view value = answer.header(sign.header);
        if (value.empty() || value == sign.harmless ||
            (sign.is_doubtful && (!evidence.was_asked || evidence.configured))) {
            continue;
        }
        evidence.announced_at = now;
        if (evidence.announced.empty()) {
            evidence.announced = fmt::format("{}: {}", sign.header, value);
            conclude(sign.rule);
        }
    }
}

void Observer::learn(Rule rule, const std::optional<std::string>& evidence) {
    Evidence& known = x_evidence.at(std::to_underlying(rule));
    known.was_asked = true;
    if (evidence && known.configured.value_or("") != *evidence) {
        known.announced.clear();
    }
    if (evidence) {
        known.configured = evidence;
    }
    conclude(rule);
}

void Observer::conclude(Rule rule) {
    const Evidence& known = x_evidence.at(std::to_underlying(rule));
    const RuleWords& words = kRuleWords.at(std::to_underlying(rule));
    const std::string evidence =
        known.configured.value_or("").empty() ? known.announced : *known.configured;
    std::string& text = x_observed.rules.*words.field;
    const bool is_new = text.empty() && !evidence.empty();
    text = evidence.empty()
               ? ""
               : fmt::format("{} ({}), {}", words.what, unicode::excerpt(evidence), words.advice);
    if (is_new) {
        log_warning("bucket", "{}: {}", x_url, text);
    }
}

void Observer::note(Access access, const Error* error) {
    const Instant now = x_loop.now();
    const std::array healths{&x_observed.reads, &x_observed.writes, &x_observed.removals};
    CallHealth& health = *healths.at(static_cast<std::size_t>(access));
    if (error != nullptr && error->code != Errc::not_found) {
        health.failing_since = health.failing_since.value_or(now);
        health.last_error = error->message;
        return;
    }
    health = {.last_success = now};
    for (const Rule rule : {Rule::expiry, Rule::lock, Rule::versioning}) {
        Evidence& known = x_evidence.at(std::to_underlying(rule));
        if (access == Access::write && now - known.announced_at > kAnnouncementLife) {
            known.announced.clear();
            conclude(rule);
        }
    }
}

}  // namespace millrace::object_store
