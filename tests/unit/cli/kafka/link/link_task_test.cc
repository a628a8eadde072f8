#include "cli/kafka/link/link_task.h"

#include <catch2/catch.hpp>

#include "lib/base/text.h"

namespace millrace::cli::link_task_test {
namespace {

Result<LinkTask> task_for(const std::string& line) {
    return link_task_of(
        TRY(Options::parse(link_usage(), words_of(line + " --bootstrap-server new:1", " "))));
}

std::string refusal_of(const std::string& line) {
    const auto task = task_for(line);
    return task ? "accepted" : task.error().message;
}

TEST_CASE("The options of a link become its settings") {
    const LinkTask task =
        task_for(
            "create old --source a:1 --topic x --topic y.* --group g --acls --quotas --rate 5 "
            "--connections 2 --replication-factor 3 --keep-log-start --reverse --quiet-time 0")
            .value();
    REQUIRE(task.source == "a:1");
    REQUIRE(task.settings == LinkSettings{{"topics", "x,y.*"},
                                          {"groups", "g"},
                                          {"acls", "true"},
                                          {"quotas", "true"},
                                          {"rate.bytes", "5"},
                                          {"connections", "2"},
                                          {"replication.factor", "3"},
                                          {"follow.log.start", "false"},
                                          {"reverse", "true"},
                                          {"promote.quiet.ms", "0"}});
    REQUIRE(task_for("update old --source-config f --topics t")->settings ==
            LinkSettings{{"topics", "t"}});
}

TEST_CASE("The name of a link may stand anywhere") {
    const LinkTask task = task_for(GENERATE("promote old --timeout 5", "promote --timeout 5 old",
                                            "--timeout 5 old promote"))
                              .value();
    REQUIRE(task.verb == LinkVerb::promote);
    REQUIRE(task.name == "old");
    REQUIRE(task.timeout == 5s);
}

TEST_CASE("Only the status of links needs no name") {
    REQUIRE(task_for("status")->name.empty());
    REQUIRE(task_for("list")->verb == LinkVerb::status);
    REQUIRE(task_for("delete status")->name == "status");
    REQUIRE_THAT(refusal_of("failover"), Catch::Contains("name of the link"));
}

TEST_CASE("A remedy is one, and names its topics") {
    REQUIRE(task_for("resume old")->remedy == kafka::LinkRemedy::none);
    REQUIRE(task_for("resume old --topics t --skip-lost")->remedy == kafka::LinkRemedy::skip_lost);
    REQUIRE_THAT(refusal_of("resume old --copy-anew"), Catch::Contains("needs --topics"));
    REQUIRE_THAT(refusal_of("resume old --topics t --copy-anew --accept-gaps"),
                 Catch::Contains("only one"));
}

TEST_CASE("A wrong line of the link command says what to change") {
    const auto [line, advice] = GENERATE(table<std::string, std::string>({
        {"", "An action is needed"},
        {"promot old", "did you mean promote?"},
        {"create old --topics t", "--source is needed"},
        {"create old --source a:1", "--topics is needed"},
        {"create old --source a:1 --topics *", "'.*' for all"},
        {"create old --source a:1 --topics a.txt b.txt", "in quotes"},
        {"create old --source a:1 --topics t --rate 0", "allowed are 1"},
        {"failover old --topics=", "takes a regular expression"},
        {"pause old --topic t", "--topic cannot be used with pause"},
        {"attach old", "--topics is needed"},
        {"detach old", "--topics is needed"},
        {"status --timeout 3", "needs --wait"},
    }));
    REQUIRE_THAT(refusal_of(line), Catch::Contains(advice));
}

}  // namespace
}  // namespace millrace::cli::link_task_test
