#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "lib/base/random.h"
#include "registry/api/dependencies.h"
#include "registry/avro/avro.h"
#include "registry/state/subject.h"
#include "tests/support/memory_registry.h"

namespace millrace::registry::decision_test {
namespace {

using testing::MemoryRegistry;

std::string record_of(std::string_view name, std::string_view fields = "") {
    return fmt::format(R"({{"type":"record","name":"{}","fields":[{}]}})", name, fields);
}

std::string body_of(std::string_view schema, std::string_view more = "") {
    return fmt::format(R"({{"schema":{}{}}})", json_string(schema), more);
}

// The id of an answer, or its error code.
int number_of(const Reply& reply) {
    const auto object = read_object(reply.body);
    return object ? number_in(*object, reply.status == 200 ? "id" : "error_code").value_or(0) : 0;
}

int add(MemoryRegistry& memory, std::string_view subject, std::string_view schema,
        std::string_view more = "") {
    return number_of(
        memory.ask(fmt::format("POST /subjects/{}/versions", subject), body_of(schema, more)));
}

constexpr std::string_view kOptional = R"({"name":"a","type":"int","default":0})";
constexpr std::string_view kRequired = R"({"name":"a","type":"int"})";

}  // namespace

TEST_CASE("An id stands for one schema in all subjects of a context") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "a", R"({"type": "string"})") == 1);
    REQUIRE(memory.log ==
            std::vector<Record>{
                {R"({"keytype":"SCHEMA","subject":"a","version":1,"magic":1})",
                 R"({"subject":"a","version":1,"id":1,"schema":"\"string\"","deleted":false})"}});
    REQUIRE(add(memory, "a", R"("string")") == 1);
    REQUIRE(memory.log.size() == 1);
    REQUIRE(add(memory, "b%2Fc", R"("string")") == 1);
    REQUIRE(add(memory, "d", R"("string")", R"(,"metadata":{"properties":{"k":"v"}})") == 2);
    REQUIRE(add(memory, ":.x:e", R"("int")") == 1);
    REQUIRE(memory.ask("GET /subjects").body == R"([":.x:e","a","b/c","d"])");
    REQUIRE(memory.ask("GET /contexts/.x/subjects").body == R"([":.x:e"])");
    REQUIRE(memory.ask("GET /subjects?offset=1&limit=2").body == R"(["a","b/c"])");
    REQUIRE(memory.ask("GET /schemas/ids/1/schema?subject=e").body == R"("int")");
    REQUIRE(memory.ask("GET /schemas/ids/1/subjects").body == R"(["a","b/c"])");
    // The MD5 of the text.
    REQUIRE(memory.ask("GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids").body ==
            R"([{"context":".","id":1}])");
}

TEST_CASE("Refusals have Confluent's codes") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "a", record_of("A")) == 1);
    const auto [line, body, code] = GENERATE(table<std::string, std::string, int>({
        {"GET /associations/resources/-/t", "", 404},
        {"PUT /subjects", "", 405},
        {"GET /subjects/b/versions", "", 40401},
        {"GET /subjects/a/versions/2", "", 40402},
        {"GET /schemas/ids/2", "", 40403},
        {"POST /subjects/a", body_of(R"("int")"), 40403},
        {"DELETE /subjects/a?permanent=true", "", 40405},
        {"DELETE /subjects/a/versions/1?permanent=True", "", 40407},
        {"GET /config/a", "", 40408},
        {"GET /mode/a", "", 40409},
        {"POST /subjects/a/versions", body_of(record_of("A", kRequired)), 40901},
        {"POST /subjects/a/versions", body_of("{"), 42201},
        {"POST /subjects/a/versions", body_of(R"("int")", R"(,"schemaType":"XML")"), 42201},
        {"POST /subjects/a/versions", "[" + std::string(30'000, ',') + "]", 400},
        {"POST /subjects/b/versions",
         body_of(R"("int")", R"(,"ruleSet":{"domainRules":[{"kind":"X"}]})"), 42201},
        {"GET /subjects/a/versions/0", "", 42202},
        {"PUT /config", R"({"compatibility":"SOME"})", 42203},
        {"PUT /config", R"({"compatibility":"NONE","defaultRuleSet":{"a":1}})", 42203},
        {"PUT /mode", R"({"mode":"SOME"})", 42204},
        {"PUT /mode", R"({"mode":"IMPORT"})", 42205},
        {"POST /subjects/b/versions", body_of(R"("int")", R"(,"id":9)"), 42205},
        {"POST /subjects/%FF/versions", body_of(R"("int")"), 42208},
    }));
    INFO(line);
    REQUIRE(number_of(memory.ask(line, body)) == code);
    REQUIRE(memory.log.size() == 1);
}

TEST_CASE("The level chooses the direction and the versions of a comparison") {
    const auto [level, verdict] = GENERATE(table<std::string, int>({{"NONE", 3},
                                                                    {"BACKWARD", 3},
                                                                    {"FORWARD_TRANSITIVE", 3},
                                                                    {"FULL", 3},
                                                                    {"BACKWARD_TRANSITIVE", 40901},
                                                                    {"FULL_TRANSITIVE", 40901}}));
    MemoryRegistry memory;
    REQUIRE(memory.ask("PUT /config", fmt::format(R"({{"compatibility":"{}"}})", level)).status ==
            200);
    REQUIRE(memory.ask("GET /config/a?defaultToGlobal=true").body ==
            fmt::format(R"({{"compatibilityLevel":"{}"}})", level));
    REQUIRE(add(memory, "a", record_of("A")) == 1);
    REQUIRE(add(memory, "a", record_of("A", kOptional)) == 2);
    REQUIRE(add(memory, "a", record_of("A", kRequired)) == verdict);
}

TEST_CASE("A referenced version stays, and chains of references are bounded") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "s0", record_of("R0")) == 1);
    const auto link = [&memory](std::size_t n) {
        return add(memory, fmt::format("s{}", n), record_of(fmt::format("R{}", n)),
                   fmt::format(R"(,"references":[{{"name":"R{0}","subject":"s{0}","version":1}}])",
                               n - 1));
    };
    REQUIRE(link(2) == 42201);
    REQUIRE(link(1) == 2);
    REQUIRE(memory.ask("GET /subjects/s0/versions/1/referencedby").body == "[2]");
    REQUIRE(number_of(memory.ask("DELETE /subjects/s0")) == 42206);
    REQUIRE(memory.ask("DELETE /subjects/s1").body == "[1]");
    REQUIRE(memory.ask("DELETE /subjects/s0").body == "[1]");
    REQUIRE(number_of(memory.ask("DELETE /subjects/s0?permanent=true")) == 42206);
    for (std::size_t n = 2; n <= kReferenceDepthMax; ++n) {
        const std::string subject = fmt::format("s{}", n);
        const Record record = schema_record(
            subject, 1,
            {.id = static_cast<std::int32_t>(n + 1),
             .content = {.text = subject, .references = {{"R", fmt::format("s{}", n - 1), 1}}}});
        REQUIRE(memory.state.apply(record.key, record.value));
    }
    REQUIRE(dependencies_of(memory.state, ".", {.references = {{"R", "s99", 1}}})->size() == 100);
    REQUIRE(!dependencies_of(memory.state, ".", {.references = {{"R", "s100", 1}}}));
}

TEST_CASE("Each client's spelling of metadata and rules finds the same version") {
    MemoryRegistry memory;
    const std::string typed = R"(,"metadata":{"properties":{"major":2},"sensitive":[]},)"
                              R"("ruleSet":{"domainRules":[{"name":"r","tags":["b","a"]}]})";
    const std::string by_java =
        R"(,"metadata":{"properties":{"major":"2"}},"ruleSet":{"domainRules":[{"disabled":false,)"
        R"("kind":"TRANSFORM","mode":"WRITEREAD","name":"r","tags":["a","b"]}]})";
    REQUIRE(add(memory, "a", R"("int")", typed) == 1);
    REQUIRE(memory.ask("GET /schemas/ids/1").body.contains(by_java));
    REQUIRE(number_of(memory.ask("POST /subjects/a", body_of(R"("int")", by_java))) == 1);

    REQUIRE(memory.append({Key{KeyType::schema, "old", 1}.to_string(),
                           R"({"id":7,"schema":"\"long\"")" + typed + "}"}));
    REQUIRE(add(memory, "old", R"("long")", by_java) == 7);
    REQUIRE(memory.ask("PUT /mode/copy", R"({"mode":"IMPORT"})").status == 200);
    REQUIRE(add(memory, "copy", R"("long")", typed + R"(,"id":7)") == 7);

    for (const char* const wrong :
         {R"(,"metadata":{"properties":{"k":[]}})", R"(,"metadata":{"tags":{"k":"PII"}})",
          R"(,"ruleSet":{"domainRules":[{"params":["k"]}]})", R"(,"ruleSet":{"domainRules":[1]})",
          R"(,"ruleSet":{"domainRules":[{"disabled":"no"}]})"}) {
        REQUIRE(add(memory, "b", R"("int")", wrong) == 42201);
    }
}

TEST_CASE("A new version keeps what its request leaves out, except the number in its metadata") {
    MemoryRegistry memory;
    const std::string rules = R"({"ruleSet":{"domainRules":[{"name":"r"}]}})";
    REQUIRE(number_of(memory.ask("POST /subjects/a/versions", rules)) == 42201);
    REQUIRE(add(memory, "a", R"("int")",
                R"(,"metadata":{"properties":{"confluent:version":"1","k":"v"}})") == 1);
    REQUIRE(number_of(memory.ask("POST /subjects/a/versions", rules)) == 2);
    REQUIRE(number_of(memory.ask("POST /subjects/a/versions", rules)) == 2);
    const Content& second = *memory.state.version("a", 2)->content;
    REQUIRE(second.text == R"("int")");
    REQUIRE(second.metadata == R"({"properties":{"k":"v"}})");
    REQUIRE(second.rules.contains(R"("name":"r")"));
}

TEST_CASE("A client that names no context finds the references of a schema in another one") {
    MemoryRegistry memory;
    REQUIRE(add(memory, ":.team:money", record_of("Money")) == 1);
    const std::string order =
        body_of(record_of("Order", R"({"name":"price","type":"Money"})"),
                R"(,"references":[{"name":"Money","subject":"money","version":1}])");
    REQUIRE(number_of(memory.ask("POST /subjects/:.team:orders/versions", order)) == 2);
    REQUIRE(memory.ask("GET /schemas/ids/2?subject=orders")
                .body.contains(R"("subject":":.team:orders")"));
    REQUIRE(number_of(memory.ask("GET /subjects/money/versions/1")) == 1);
    REQUIRE(number_of(memory.ask("POST /subjects/orders", order)) == 2);
    REQUIRE(add(memory, ":.u:money", record_of("Money")) == 1);
    REQUIRE(add(memory, ":.u:money", record_of("Money", kOptional)) == 2);
    REQUIRE(memory.ask("GET /subjects/money/versions/2").body.contains(":.u:money"));

    // A replica catches up before it gives such an answer.
    const Call call = Call::read({.method = "GET", .path = "/subjects/money/versions/1"}).value();
    Rights rights;
    REQUIRE(decide({memory.state, call, rights}).is_fallback);
    for (const char* const line :
         {"GET /subjects/:.:money/versions/1", "GET /contexts/./subjects/money/versions/1",
          "GET /subjects/money/versions/latest", "DELETE /subjects/money/versions/1"}) {
        REQUIRE(number_of(memory.ask(line)) == 40401);
    }
}

TEST_CASE("A replica catches up before it answers for an id with another subject's schema") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "x", R"("int")") == 1);
    const auto is_fallback = [&](const char* subject) {
        const Call call =
            Call::read({.method = "GET", .path = "/schemas/ids/1", .query = {{"subject", subject}}})
                .value();
        Rights rights;
        return decide({memory.state, call, rights}).is_fallback;
    };
    // Another replica may just have given this id to :.team:a.
    REQUIRE(is_fallback("a"));
    REQUIRE(!is_fallback("x"));
    REQUIRE(!is_fallback(""));
}

TEST_CASE("An examination compares no further version once its request is late") {
    const auto earlier = std::make_shared<StoredContent>();
    earlier->text = R"("int")";
    const Examination work{.content = {.text = R"("long")"},
                           .earlier = {{2, earlier, {}}, {1, earlier, {}}},
                           .checks_backward = true};
    const Formats formats{.avro = parse_avro, .stored_avro = parse_stored_avro};
    REQUIRE(!work.run(formats).refusal);
    int asked = 0;
    const Findings late = work.run(formats, [&asked] { return ++asked > 1; });
    REQUIRE(number_of(late.refusal.value_or(Reply())) == 50002);
}

TEST_CASE("Foreign records keep their text, their members and their keys") {
    MemoryRegistry memory;
    const std::string key = R"({"subject": "a", "version": 1, "magic": 1, "keytype": "SCHEMA"})";
    REQUIRE(memory.append({key, R"({"id":7,"schema":"{ \"type\": \"int\" }","ts":5})"}));
    REQUIRE(memory.append(schema_record("b", 1, {.id = 8, .content = {.text = "no schema"}})));
    REQUIRE(!memory.append(schema_record("c", 1, {.id = 7, .content = {.text = "other"}})));
    REQUIRE(add(memory, "a", R"("int")") == 7);
    REQUIRE(memory.ask("GET /schemas/ids/8/schema").body == "no schema");
    REQUIRE(add(memory, "b", R"("int")") == 42201);
    REQUIRE(memory.ask("DELETE /subjects/a/versions/latest").body == "1");
    REQUIRE(memory.log.back().value ==
            R"({"subject":"a","version":1,"id":7,"schema":"{ \"type\": \"int\" }","ts":5,)"
            R"("deleted":true})");
    REQUIRE(memory.ask("DELETE /subjects/a/versions/1?permanent=true").body == "1");
    memory.compact_and_restart();
    REQUIRE(memory.state.versions("a") == nullptr);
}

TEST_CASE("Cleared versions do not return when their subject is deleted again") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "a", record_of("A")) == 1);
    REQUIRE(add(memory, "a", record_of("A", kOptional)) == 2);
    REQUIRE(memory.ask("DELETE /subjects/a").body == "[1,2]");
    REQUIRE(memory.append({Key{KeyType::clear_subject, "a"}.to_string(), "{}"}));
    REQUIRE(add(memory, "a", R"("int")") == 3);
    REQUIRE(memory.ask("DELETE /subjects/a").body == "[1]");
    memory.compact_and_restart();
    REQUIRE(memory.ask("GET /subjects").body == "[]");
}

TEST_CASE("An import keeps ids, versions and text, and overwrites nothing") {
    MemoryRegistry memory;
    REQUIRE(memory.ask("PUT /mode", R"({"mode":"IMPORT"})").status == 200);
    REQUIRE(add(memory, "a", R"({"type":"int"})", R"(,"id":50,"version":4)") == 50);
    REQUIRE(add(memory, "a", R"({"type":"int"})", R"(,"id":50,"version":4)") == 50);
    REQUIRE(add(memory, "b", R"("string")", R"(,"id":50)") == 42205);
    REQUIRE(add(memory, "a", R"("string")", R"(,"id":51,"version":4)") == 42205);
    REQUIRE(memory.ask("GET /subjects/a/versions/4/schema").body == R"({"type":"int"})");
    REQUIRE(memory.ask("PUT /mode", R"({"mode":"READONLY"})").status == 200);
    REQUIRE(add(memory, "a", R"("int")") == 50);
    REQUIRE(add(memory, "a", R"("long")") == 42205);
    REQUIRE(memory.ask("DELETE /mode").status == 200);
    REQUIRE(add(memory, "a", R"("long")") == 51);
    REQUIRE(memory.ask("GET /subjects/a/versions").body == "[4,5]");
}

TEST_CASE("An import gives a deleted id only to its own schema, also after compaction") {
    const std::string deletion = GENERATE("DELETE /subjects/a", "DELETE /subjects/a/versions/1");
    MemoryRegistry memory;
    REQUIRE(add(memory, "a", R"({"type": "int"})") == 1);
    REQUIRE(memory.ask("PUT /mode?force=true", R"({"mode":"IMPORT"})").status == 200);
    REQUIRE(memory.ask(deletion).status == 200);
    if (GENERATE(false, true)) {
        REQUIRE(memory.ask(deletion + "?permanent=true").status == 200);
    } else {  // as another registry purges it
        REQUIRE(memory.append({Key{KeyType::schema, "a", 1}.to_string(), std::nullopt}));
        REQUIRE(add(memory, "c", R"("null")", R"(,"id":9)") == 9);
    }
    memory.compact_and_restart();
    REQUIRE(add(memory, "b", R"("long")", R"(,"id":1)") == 42205);
    REQUIRE(add(memory, ":.x:b", R"("long")", R"(,"id":1)") == 1);
    REQUIRE(add(memory, "b", R"({"type": "int"})", R"(,"id":1)") == 1);
    REQUIRE(memory.state.marks().unstored().empty());
}

TEST_CASE("Rights on a subject are those on its topic, also behind an alias") {
    REQUIRE(topic_of(":.x:shop.orders-value") == "shop.orders");
    REQUIRE(topic_of("acme/money.proto") == "acme_money.proto");
    MemoryRegistry memory;
    REQUIRE(add(memory, "mine-value", record_of("A")) == 1);
    REQUIRE(add(memory, "theirs-value", record_of("B")) == 2);
    REQUIRE(memory.ask("PUT /config/mine-key", R"({"alias":"theirs-value"})").status == 200);
    const TopicOperations operations{{"mine", (1 << 4) | (1 << 8)}};
    memory.operations = &operations;
    REQUIRE(memory.ask("GET /subjects").body == R"(["mine-value"])");
    REQUIRE(add(memory, "mine-value", record_of("A", kOptional)) == 3);
    REQUIRE(add(memory, "theirs-value", record_of("B")) == 40301);
    REQUIRE(add(memory, ":.x:mine", record_of("C"),
                R"(,"references":[{"name":"B","subject":":.:theirs-value","version":1}])") ==
            40301);
    for (const char* const line :
         {"GET /schemas/ids/2?subject=mine-value", "DELETE /config",
          "GET /subjects/mine-key/versions/1", "DELETE /subjects/mine-value"}) {
        INFO(line);
        REQUIRE(memory.ask(line).status == 403);
    }
}

TEST_CASE("Deletions and compaction never let an id return") {
    MemoryRegistry memory;
    Random random(60);
    int highest = 0;
    for (int step = 0; step < 300; ++step) {
        const std::string subject = fmt::format("s{}", random.below(3));
        if (random.below(2) == 0) {
            const int id = add(memory, subject, fmt::format(R"({{"type":"int","step":{}}})", step));
            REQUIRE(id == ++highest);
            continue;
        }
        const std::string path = subject + (random.below(2) == 0 ? "" : "/versions/latest");
        memory.ask("DELETE /subjects/" + path);
        memory.ask(fmt::format("DELETE /subjects/{}?permanent={}", path, random.below(3) != 0));
        const std::string before = memory.ask("GET /schemas?deleted=true").body;
        memory.compact_and_restart();
        REQUIRE(memory.ask("GET /schemas?deleted=true").body == before);
    }
}

TEST_CASE("A schema that was taken over with a wrong default is found and compared") {
    MemoryRegistry memory;
    const std::string wrong = record_of("A", R"({"name":"a","type":"string","default":null})");
    REQUIRE(add(memory, "a", wrong) == 42201);
    REQUIRE(memory.append(
        schema_record("a", 1, {.id = 7, .content = {.type = "AVRO", .text = wrong}})));
    REQUIRE(add(memory, "a", " " + wrong) == 7);
    REQUIRE(add(memory, "a", record_of("A")) == 8);
}

TEST_CASE("A record that cannot be read keeps its id and its version") {
    MemoryRegistry memory;
    const std::string key = Key{KeyType::schema, "a", 3}.to_string();
    REQUIRE(
        !memory.append({key, R"({"subject":"a","id": 41,"schema":"\"int\"","references":[{}]})"}));
    REQUIRE(add(memory, "a", R"("long")") == 42);
    REQUIRE(memory.ask("GET /subjects/a/versions").body == "[4]");
}

TEST_CASE("A stated GUID outlives the record that has stated it") {
    MemoryRegistry memory;
    const std::string guid = "00000000-0000-0000-0000-00000000002a";
    REQUIRE(memory.append({Key{KeyType::schema, "a", 1}.to_string(),
                           fmt::format(R"({{"id":1,"guid":"{}","schema":"\"int\""}})", guid)}));
    REQUIRE(add(memory, "b", R"("int")") == 1);
    REQUIRE(memory.ask("DELETE /subjects/a/versions/1").status == 200);
    memory.compact_and_restart();
    REQUIRE(memory.ask("GET /schemas/guids/" + guid).status == 200);
}

TEST_CASE("References count each time that they are followed") {
    MemoryRegistry memory;
    REQUIRE(add(memory, "a", record_of("A")) == 1);
    Content wide{.type = "AVRO", .text = record_of("B")};
    wide.references.assign(4'000, {"A", "a", 1});
    REQUIRE(memory.append(schema_record("b", 1, {.id = 2, .content = wide})));
    Content top;
    for (int name = 0; name < 6; ++name) {
        REQUIRE(dependencies_of(memory.state, ".", top).has_value() == (name < 5));
        top.references.push_back({std::to_string(name), "b", 1});
    }
}

}  // namespace millrace::registry::decision_test
