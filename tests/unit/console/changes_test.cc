// The commands that changes show, and the lines that they log.
#include <catch2/catch.hpp>

#include "console/audit.h"
#include "console/commands.h"

namespace millrace::console::changes_test {

TEST_CASE("A word of a command has no invisible characters") {
    REQUIRE(shell_word("etl\x15touch x\n") == R"($'etl\025touch x\012')");
    REQUIRE(shell_word("\xe2\x80\xae'\\!\u00e4") == "$'\\342\\200\\256\\047\\134\\041\u00e4'");
    REQUIRE(shell_word("\xff") == R"($'\377')");
    REQUIRE(shell_word("=ls") == "'=ls'");
}

TEST_CASE("A name that begins with a dash is no option") {
    const ChangeRequest change{.topic = "-t", .group = "--all-groups", .name = "n", .to = "latest"};
    REQUIRE(
        reset_command(change, false, "C").value() ==
        "kafka-consumer-groups.sh C --group=--all-groups --reset-offsets --topic=-t --to-latest --execute");
    REQUIRE(setting_command(change, "C")->contains(" --entity-name=--all-groups "));
    REQUIRE(send_command(change, "C")->contains(" --topic=-t"));
    REQUIRE(create_command({.name = "--help"}, "C")->ends_with(" --topic=--help"));
}

TEST_CASE("No command is offered that would make another change") {
    const std::string text = GENERATE(std::string("a\rb"), "a\nb", std::string("a\0b", 3));
    REQUIRE_FALSE(send_command({.value = text}, "C"));
    REQUIRE_FALSE(send_command({.key = text}, "C"));
    REQUIRE_FALSE(send_command({.headers = {{text, "v"}}}, "C"));
    REQUIRE_FALSE(send_command({.headers = {{"k", text}}}, "C"));
    REQUIRE_FALSE(reset_command({.group = std::string("a\0b", 3)}, false, "C"));
    REQUIRE_FALSE(setting_command({.name = "a,retention.ms"}, "C"));
    REQUIRE_FALSE(setting_command({.name = "a", .value = "x],retention.ms=[1"}, "C"));
    REQUIRE_FALSE(setting_command({.name = "a", .value = " x"}, "C"));
    REQUIRE_FALSE(create_command({.name = "t", .settings = {{"a=b", "c"}}}, "C"));
    REQUIRE(setting_command({.name = "a", .value = "b=c"}, "C")->ends_with("'a=[b=c]'"));
}

TEST_CASE("The line of a change has the user, the address, the object and both values") {
    const Setting before{.name = "retention.ms", .value = "5"};
    const Subject subject =
        setting_subject({.topic = "t", .name = "retention.ms", .value = "1\" to \"2\n"}, &before);
    REQUIRE(change_line({"ann", "10.0.0.1", "192.0.2.1"}, subject, {}) ==
            R"(change made for user "ann" at 10.0.0.1, forwarded for "192.0.2.1": )"
            R"(change the setting "retention.ms" of the topic "t" from "5" to "1\" to \"2\n")");
    REQUIRE(change_line({}, subject, {Trouble::unconfirmed, "Late."})
                .starts_with("change not confirmed"));
    REQUIRE(change_line({}, subject, {Trouble::invalid, "No."}).ends_with(R"(: "No.")"));
}

TEST_CASE("The line of a change has no secret and no data of a record") {
    const Setting sensitive{.name = "a", .value = "hunter2", .is_sensitive = true};
    const Setting plain{.name = "a", .value = "pwd=hunter2"};
    const Trouble refusal{Trouble::invalid, "Invalid value hunter2."};
    for (const Subject& subject :
         {setting_subject({.name = "a", .value = "hunter2"}, &sensitive),
          setting_subject({.name = "a", .value = "x://ann:hunter2@db"}, &plain),
          setting_subject({.name = "a.password", .value = "hunter2"}, nullptr)}) {
        REQUIRE_FALSE(change_line({}, subject, refusal).contains("hunter2"));
    }
    REQUIRE_FALSE(describe_topic({.settings = {{"password", "hunter2"}}}).contains("hunter2"));
    REQUIRE_FALSE(describe_record({.key = "hunter2", .value = "hunter2"}).contains("hunter2"));
}

TEST_CASE("A change that loses its call is reported as not confirmed") {
    std::vector<Trouble> reported;
    {
        Call call({}, [](const std::string&) {});
        call.report_to(
            [&](const Subject&, const Trouble& trouble) { reported.push_back(trouble); });
    }
    REQUIRE(reported.size() == 1);
    REQUIRE(reported[0].kind == Trouble::unconfirmed);
}

}  // namespace millrace::console::changes_test
