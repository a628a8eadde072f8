#include "coordinator/database/logins.h"

#include <catch2/catch.hpp>

#include "coordinator/quorum/quorum_login.h"
#include "lib/sasl/digest_md5.h"
#include "lib/sasl/kerberos_rules.h"
#include "tests/support/hex.h"

namespace millrace::coordinator::server::logins_test {
namespace {

const sasl::DigestService kService{"zookeeper-quorum", "zk-quorum-sasl-md5"};

QuorumLogin login_with(std::string password) {
    std::unique_ptr<sasl::ClientExchange> exchange;
    sasl::make_digest_md5_login(kService, "member", std::move(password))
        ->begin("host", [&](auto made) { exchange = std::move(*made); });
    return QuorumLogin(std::move(exchange));
}

struct Acceptor {
    explicit Acceptor(bool is_required, const Status& verdict = {})
        : check(users->begin({}), is_required, [verdict](const std::string&) { return verdict; }) {}

    std::unique_ptr<sasl::ServerMechanism> users =
        sasl::make_digest_md5_server(kService, {{"member", "secret"}});
    QuorumLoginCheck check;
};

// Gives a side the bytes one by one, and returns its answer.
template <class Side>
Bytes trickle(Side& side, const Bytes& bytes, Status& status) {
    wire::Writer out;
    std::size_t taken = 0;
    for (std::size_t size = 1; size <= bytes.size() && status; ++size) {
        BytesView rest = BytesView(bytes).first(size).subspan(taken);
        status = side.hear(rest, out);
        taken = size - rest.size();
    }
    return out.take();
}

// How it ends for the caller and for the acceptor.
std::pair<Status, Status> converse(QuorumLogin& login, QuorumLoginCheck& check) {
    wire::Writer first;
    Status caller = login.start(first);
    Status acceptor;
    for (Bytes bytes = first.take(); !bytes.empty();) {
        bytes = trickle(login, trickle(check, bytes, acceptor), caller);
    }
    return {caller, acceptor};
}

TEST_CASE("a server logs in at another, however the bytes are cut") {
    QuorumLogin login = login_with("secret");
    Acceptor acceptor(true);
    const auto [called, accepted] = converse(login, acceptor.check);
    REQUIRE((called && accepted && login.is_done() && acceptor.check.is_done()));
}

TEST_CASE("a wrong password or a name that is no server's is refused, required or not") {
    const bool is_required = GENERATE(true, false);
    const bool is_stranger = GENERATE(true, false);
    QuorumLogin login = login_with(is_stranger ? "secret" : "guess");
    Acceptor acceptor(is_required, is_stranger ? fail(Errc::invalid_argument, "no") : Status());
    const auto [called, accepted] = converse(login, acceptor.check);
    REQUIRE_FALSE((called || accepted || login.is_done() || acceptor.check.is_done()));
    REQUIRE_FALSE(acceptor.check.hear_end());
}

TEST_CASE("a caller without a login keeps its bytes, and passes only where none is required") {
    const bool is_required = GENERATE(true, false);
    const Bytes packet = from_hex("0000000b 00000001 00000000");
    Acceptor acceptor(is_required);
    BytesView rest = packet;
    wire::Writer out;
    REQUIRE(acceptor.check.hear(rest, out).has_value() == !is_required);
    REQUIRE(acceptor.check.is_done() == !is_required);
    REQUIRE((rest.size() == packet.size() && out.size() == 0));
}

TEST_CASE("a caller does not believe a success that proves nothing, nor a huge token") {
    const Bytes packet = from_hex(
        GENERATE("5f2435013501edcc 00000001 ffffffff", "5f2435013501edcc 00000000 7fffffff"));
    QuorumLogin login = login_with("secret");
    wire::Writer out;
    REQUIRE(login.start(out));
    REQUIRE(to_hex(out.view()) == "5f2435013501edcc0000000000000000");
    BytesView rest = packet;
    REQUIRE_FALSE(login.hear(rest, out));
    REQUIRE_FALSE(login.is_done());
}

TEST_CASE("host and realm of a Kerberos principal are removed as the settings say") {
    ClientSecurityOptions options;
    options.kerberos_rules = std::make_shared<sasl::KerberosRules>(
        sasl::KerberosRules::parse("DEFAULT", "HERE").value());
    const auto user = [&options](const std::string& principal) {
        tree::Identities who;
        add_sasl_user(options, principal, who);
        return who.at(0).id;
    };
    REQUIRE(user("kafka/a@HERE") == "kafka/a@HERE");
    options.keeps_kerberos_host = false;
    REQUIRE(user("kafka/a@HERE") == "kafka@HERE");
    options.keeps_kerberos_realm = false;
    REQUIRE(user("kafka/a@HERE") == "kafka");
    REQUIRE(user("kafka/a@ELSEWHERE") == "kafka/a@ELSEWHERE");
}

TEST_CASE("the schemes sasl and x509 are named in lists only where they are offered") {
    const tree::AclList list{{31, "sasl", "kafka/a@HERE"}, {1, "x509", "CN=a,O=b"}};
    REQUIRE_FALSE(tree::effective_acl(list, {}));
    tree::AccessRules rules{.sasl = true, .x509 = true};
    REQUIRE(tree::effective_acl(list, {}, rules) == list);
    REQUIRE(tree::permits(rules, list, 1, {{"x509", "CN=a,O=b"}}));
    REQUIRE_FALSE(tree::permits(rules, list, 2,
                                {{"x509", "CN=a,O=b"}, {"x509", "super"}, {"sasl", "kafka"}}));
    REQUIRE(tree::permits(rules, list, 2, {{"sasl", "super"}}));
    rules.any_sasl_user = "kafka/a@HERE";
    REQUIRE(tree::permits(rules, list, 2, {{"sasl", "kafka"}}));
    REQUIRE_FALSE(tree::permits(rules, list, 2, {{"digest", "kafka"}}));
}

}  // namespace
}  // namespace millrace::coordinator::server::logins_test
