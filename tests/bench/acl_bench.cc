// CPU nanoseconds of one decision of the authorizer with 100,000 ACLs, in several shapes. The target is 300.
// Prints a line for each figure: its name, a tab, the number.
#include <fmt/format.h>

#include "broker/acl/authorizer.h"
#include "lib/base/check.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::acl {
namespace {

using kafka::PatternType;
using kafka::ResourceType;

constexpr std::size_t kAcls = 100'000;
constexpr std::size_t kDecisions = 2'000'000;

struct Shape {
    std::string_view name;
    std::size_t users;
    std::size_t patterns;
    PatternType pattern_type;
};

struct Question {
    kafka::Principal principal;
    std::string topic;
};

// Each user has ACLs on the same number of patterns. The questions go round so many of the ACLs.
double nanoseconds(const Authorizer& authorizer, const std::vector<Question>& questions,
                   std::size_t in_use) {
    constexpr std::size_t kStride = 7'919;  // a prime, so that one question is far from the next
    std::vector<Question> asked;
    for (std::size_t i = 0; i < in_use; ++i) {
        asked.push_back(questions[i * kStride % questions.size()]);
    }
    const Duration before = runtime::thread_cpu_time();
    for (std::size_t done = 0; done < kDecisions; done += in_use) {
        for (const auto& [principal, topic] : asked) {
            CHECK(authorizer.allowed({principal, "10.0.0.1"}, ResourceType::topic, topic) != 0);
        }
    }
    return static_cast<double>((runtime::thread_cpu_time() - before).count()) / kDecisions;
}

void measure(const Shape& shape) {
    std::map<kafka::ResourcePattern, Entries> acls;
    std::vector<Question> questions;
    for (std::size_t i = 0; i < kAcls; ++i) {
        const kafka::Principal user{
            "User", fmt::format("CN=service-{},O=example", i * shape.users / kAcls)};
        const std::string name = fmt::format("team-{}.orders", i % shape.patterns);
        acls[{ResourceType::topic, shape.pattern_type, name}].insert(
            {user.to_string(), "*", kafka::AclOperation::read, kafka::AclPermission::allow});
        questions.push_back(
            {user, shape.pattern_type == PatternType::literal ? name : name + ".eu"});
    }
    Authorizer authorizer({});
    for (const auto& [pattern, entries] : acls) {
        authorizer.set(pattern, entries);
    }
    authorizer.set({ResourceType::topic, PatternType::prefixed, "secret."},
                   {{"User:*", "*", kafka::AclOperation::all, kafka::AclPermission::deny}});
    CHECK(authorizer.size() == kAcls + 1);
    fmt::print("{}, 1% used\t{:.0f}\n", shape.name,
               nanoseconds(authorizer, questions, kAcls / 100));
    fmt::print("{}, all used\t{:.0f}\n", shape.name, nanoseconds(authorizer, questions, kAcls));
}

}  // namespace
}  // namespace millrace::broker::acl

int main() {
    using enum millrace::kafka::PatternType;
    using millrace::broker::acl::measure;
    measure({"1 user, 100k topics", 1, 100'000, literal});
    measure({"1k users, 10k topics", 1'000, 10'000, literal});
    measure({"1k users, 10k prefixes", 1'000, 10'000, prefixed});
    measure({"100k users, 20 topics", 100'000, 20, literal});
}
