// Who gets an answer, what is never shown, and what a change may contain.
#include <catch2/catch.hpp>

#include "console/access.h"
#include "console/change_request.h"
#include "console/commands.h"
#include "console/secrets.h"
#include "lib/base/base64.h"

namespace millrace::console::guards_test {

int status_of(Access& access, const char* method, const char* path, runtime::HttpHeaders headers,
              Instant now = {}, const char* peer = "10.0.0.1") {
    headers.emplace("host", "localhost:8080");
    const auto refusal =
        access.check({.method = method, .path = path, .headers = std::move(headers)}, peer, now);
    return refusal ? refusal->status : 200;
}

TEST_CASE("The API needs the token, a known host and the console's own origin") {
    Access access({.token = "abc", .hosts = {"Tunnel.example"}});
    const auto [name, value, status] =
        GENERATE(table<const char*, const char*, int>({{"authorization", "Bearer abc", 200},
                                                       {"authorization", "bearer abc", 200},
                                                       {"authorization", "Bearer ab", 401},
                                                       {"authorization", "Bearer ", 401},
                                                       {"authorization", "Basic abc", 401},
                                                       {"authorization", "", 401},
                                                       {"host", "127.0.0.1:1", 200},
                                                       {"host", "[::1]", 200},
                                                       {"host", "[::1]:80", 200},
                                                       {"host", "tunnel.EXAMPLE:443", 200},
                                                       {"host", "", 403},
                                                       {"host", "other.example", 403},
                                                       {"host", "localhost.other.example", 403},
                                                       {"host", "127.0.0.1.other.example", 403},
                                                       {"host", "localhost:80@other.example", 403},
                                                       {"host", "192.0.2.1", 403},
                                                       {"origin", "http://localhost:8080", 200},
                                                       {"origin", "http://localhost:8081", 403},
                                                       {"origin", "null", 403},
                                                       {"origin", "", 403},
                                                       {"sec-fetch-site", "same-origin", 200},
                                                       {"sec-fetch-site", "same-site", 403},
                                                       {"sec-fetch-site", "cross-site", 403}}));
    runtime::HttpHeaders headers{{"authorization", "Bearer abc"}};
    headers[name] = value;
    CAPTURE(name, value);
    REQUIRE(status_of(access, "GET", "/api/topics", headers) == status);
}

TEST_CASE("A link from another site opens the page, which holds no data") {
    Access access({.token = "abc"});
    REQUIRE(status_of(access, "GET", "/", {{"sec-fetch-site", "cross-site"}}) == 200);
    REQUIRE(status_of(access, "GET", "/api/access", {}) == 200);
    Access without_token({});
    REQUIRE(status_of(without_token, "GET", "/api/topics", {{"authorization", "Bearer "}}) == 401);
}

TEST_CASE("A change needs the option, POST and JSON") {
    runtime::HttpHeaders headers{{"authorization", "Bearer abc"},
                                 {"content-type", "application/json; charset=utf-8"}};
    Access reading({.token = "abc"});
    Access changing({.token = "abc", .allows_changes = true});
    REQUIRE(status_of(reading, "POST", "/api/create-topic", headers) == 403);
    REQUIRE(status_of(changing, "POST", "/api/create-topic", headers) == 200);
    REQUIRE(status_of(changing, "PUT", "/api/create-topic", headers) == 405);
    headers["content-type"] = "text/plain";
    REQUIRE(status_of(changing, "POST", "/api/create-topic", headers) == 415);
}

TEST_CASE("A login guards every path, and guessing is slowed down") {
    Access access({.logins = *parse_logins("\xEF\xBB\xBF# staff\r\nann:a:b\r\n\r\nbob:b\n")});
    const auto as = [](const char* login) {
        return runtime::HttpHeaders{{"authorization", "Basic " + to_base64(login)}};
    };
    REQUIRE(status_of(access, "GET", "/", {}) == 401);
    REQUIRE(status_of(access, "GET", "/", as("ann:a:b")) == 200);
    for (int i = 0; i < Access::kFailuresMax; ++i) {
        REQUIRE(status_of(access, "GET", "/", as("ann:b")) == 401);
    }
    REQUIRE(status_of(access, "GET", "/", as("ann:a:b")) == 429);
    REQUIRE(status_of(access, "GET", "/", as("ann:a:b"), {}, "10.0.0.2") == 200);
    // Behind a proxy, the other users have the same address.
    for (int i = 0; i < 10'000; ++i) {
        status_of(access, "GET", "/", as((std::to_string(i) + ":x").c_str()));
    }
    REQUIRE(status_of(access, "GET", "/", as("eve:x")) == 401);
    REQUIRE(status_of(access, "GET", "/", as("bob:b")) == 200);
    REQUIRE(status_of(access, "GET", "/", as("ann:a:b"), {Access::kFailureWindow}) == 200);
    for (const char* text : {"", "hunter2", "ann:", ":hunter2"}) {
        REQUIRE_FALSE(parse_logins(text).error().message.contains("hunter2"));
    }
}

TEST_CASE("Secrets in znodes are hidden") {
    const auto [path, data] = GENERATE(table<const char*, std::string>(
        {{"/k/config/users/ann",
          R"({"version":1,"config":{"SCRAM-SHA-512":"salt=hunter2,stored_key=x"}})"},
         {"/config/brokers/0", R"({"config":{"listener.name.a.ssl.key.password":"hunter2"}})"},
         {"/config/brokers/0", R"({"config":{"listener.name.a.ssl.keystore.key":"hunter2"}})"},
         {"/k/delegation_token/tokens/id", R"({"owner":"hunter2"})"},
         {"/app/db/Password", "hunter2"},
         {"/app", "user=ann\npassword=\\\n hunter2"},
         {"/app", "<password>\nhunter2\n</password>"},
         {"/app", "-----BEGIN PRIVATE KEY-----\nhunter2"},
         {"/app", "Server=db;Uid=ann;Pwd=hunter2"},
         {"/app", "MYSQL_PWD=hunter2"},
         {"/app", "JWT_SECRETPHRASE=hunter2"},
         {"/app", "apikeyprod=hunter2"},
         {"/app", "dbpassWord=hunter2"},
         {"/app", "authtoken=hunter2"},
         {"/app", "AWSSECRETKEY=hunter2"},
         {"/app", "SECRETValue2=hunter2"},
         {"/app", "postgres://ann:hunter2@db/shop"},
         {"/app", R"({"url":"postgres:\/\/ann:hunter2@db"})"},
         {"/app", R"({"url":"jdbc:mysql://db/shop?password=hunter2"})"},
         {"/app", R"({"pass\u0077ord":"hunter2"})"},
         {"/app", R"({"a":"password=hunter2","a":1})"},
         {"/app", R"([{"name":"API_KEY","value":"hunter2"}])"},
         {"/app", R"([{"Name":"db.password","Value":"hunter2"}])"},
         {"/app", R"({"ParameterKey":"DbPassword","ParameterValue":"hunter2"})"},
         {"/app", R"({"args":["--use-token","--password","hunter2"]})"},
         {"/app", R"({"db":"password=hunter2;url=tcp://db:5432"})"},
         {"/app", R"({"weights":{"postgres://ann:hunter2@db":1}})"},
         {"/app", R"({"host=db password=hunter2":true})"},
         {"/app", R"({"token: hunter2":true})"},
         {"/app", R"({"token:hunter2":true})"},
         {"/app", R"({"cmd=mysql --password hunter2":true})"},
         {"/app", R"(["password:","hunter2"])"},
         {"/app", R"(["password: ","hunter2"])"},
         {"/app", R"(["db:password","hunter2"])"},
         {"/app", R"({"secrets":{"db":["hunter2"]}})"},
         {"/app", std::string("t\0o\0k\0e\0n\0=hunter2", 18)}}));
    CAPTURE(data);
    REQUIRE_FALSE(screen_znode(path, data).value_or("").contains("hunter2"));
}

TEST_CASE("A znode that goes on after JSON and a zero byte is not shown in part") {
    const std::string json = std::string(R"({"user":"ann","token":"x"})") + '\0';
    REQUIRE(screen_znode("/app", json) == R"({"token":"[hidden]","user":"ann"})");
    REQUIRE_FALSE(screen_znode("/app", json + "more"));
    REQUIRE_FALSE(screen_znode("/app", std::string(R"({"t\u006fken":"x"})") + '\0' + "more"));
}

TEST_CASE("What is no secret is shown") {
    REQUIRE(screen_znode("/brokers/topics/tokens/partitions/0/state", R"({"leader": 1})") ==
            R"({"leader": 1})");
    REQUIRE(screen_znode("/app", R"({"password":"x","user":"ann"})") ==
            R"({"password":"[hidden]","user":"ann"})");
    REQUIRE(screen_znode("/brokers/ids/0", R"({"endpoints":["TOKEN://a:1"]})") ==
            R"({"endpoints":["TOKEN://a:1"]})");
    REQUIRE(screen_znode("/app", R"(["TOKEN://a:1","B://a:2","--token","x","-v"])") ==
            R"(["TOKEN://a:1","B://a:2","--token","[hidden]","-v"])");
    for (const char* const text : {R"(<tokenizer class="solr.StandardTokenizerFactory"/>)",
                                   R"(<filter class="solr.LimitTokenCountFilterFactory"/>)",
                                   R"(<tokenizer name="standard" maxTokenLength="255"/>)",
                                   "role=secretary", "note: ship to Kenya", "graph_macro=1"}) {
        REQUIRE(screen_znode("/app", text) == text);
    }
    REQUIRE(screen_acl_id("digest", "ann:aGFzaA==") == "ann:[hidden]");
    REQUIRE(screen_acl_id("sasl", "ann") == "ann");
}

TEST_CASE("A change with a wrong field is refused") {
    const char* const body =
        GENERATE("", "[]", R"({"aply":true})", R"({"apply":"true"})", R"({"partition":-1})",
                 R"({"partition":1.5})", R"({"partition":2147483648})",
                 R"({"at":18446744073709551615})", R"({"replication":40000})", R"({"topic":1})",
                 R"({"offsets":[null]})", R"({"offsets":[-1]})", R"({"offsets":1})",
                 R"({"headers":[1]})", R"({"headers":{}})", R"({"settings":{"a":null}})");
    for (const auto fields : {kRecordFields, kTopicFields, kSettingFields, kResetFields}) {
        CAPTURE(body, fields);
        REQUIRE_FALSE(parse_change(body, fields));
    }
}

TEST_CASE("A reset commits the offsets of its preview, or nothing") {
    const auto targets = [](const char* body) {
        return reset_targets(*parse_change(body, kResetFields), {{0, 1, 5, 20}, {1, 1, 0, 30}});
    };
    REQUIRE(targets(R"({"to":"latest"})").value() == std::vector<std::int64_t>{20, 30});
    REQUIRE(targets(R"({"to":"latest","offsets":[10,30]})").value() ==
            std::vector<std::int64_t>{10, 30});
    for (const char* body :
         {R"({"offsets":[4,0]})", R"({"offsets":[5,31]})", R"({"offsets":[5]})"}) {
        REQUIRE_FALSE(targets(body).has_value());
    }
}

TEST_CASE("A change is not called failed if the broker may have made it") {
    using kafka::ErrorCode;
    const auto [code, is_in_doubt] =
        GENERATE(table<ErrorCode, bool>({{ErrorCode::request_timed_out, true},
                                         {ErrorCode::not_enough_replicas_after_append, true},
                                         {ErrorCode::not_enough_replicas, false},
                                         {ErrorCode::message_too_large, false},
                                         {ErrorCode::none, false}}));
    const Trouble trouble = of_change(kafka_trouble(std::to_underlying(code)));
    REQUIRE(trouble_body(trouble).contains("unconfirmed") == is_in_doubt);
    REQUIRE(trouble.message.contains("may have been made") == is_in_doubt);
}

TEST_CASE("A command takes a hidden value from a variable that must be set") {
    REQUIRE(setting_command(
                *parse_change(R"({"broker":0,"name":"a b","value":"hunter2"})", kSettingFields),
                "C", true)
                ->ends_with(R"(--add-config 'a b='"[${SETTING_VALUE:?}]")"));
}

TEST_CASE("Commands quote what users have typed") {
    REQUIRE(
        setting_command(
            *parse_change(R"({"group":"a'b $c","name":"n","value":"x,y"})", kSettingFields), "C")
            .value() ==
        R"(kafka-configs.sh C --alter --entity-type groups --entity-name 'a'\''b $c' --add-config 'n=[x,y]')");
    REQUIRE(
        reset_command(
            *parse_change(R"({"group":"g","topic":"t","partition":2,"to":"time","at":1007})",
                          kResetFields),
            false, "C")
            .value() ==
        "kafka-consumer-groups.sh C --group g --reset-offsets --topic t:2 --to-datetime 1970-01-01T00:00:01.007Z --execute");
}

}  // namespace millrace::console::guards_test
