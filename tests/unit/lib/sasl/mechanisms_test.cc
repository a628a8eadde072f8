#include <fmt/format.h>
#include <openssl/evp.h>

#include "lib/base/base64.h"
#include "lib/sasl/kafka_properties.h"
#include "lib/sasl/oauth_bearer.h"
#include "lib/sasl/plain.h"
#include "lib/sasl/text.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/scripted_network.h"

namespace mechanisms_test {

using namespace millrace;
using namespace millrace::sasl;
using namespace std::string_view_literals;

namespace {

constexpr WallTime kNow{1'700'000'000'000};

std::unique_ptr<ClientExchange> exchange_of(Login& login) {
    std::unique_ptr<ClientExchange> made;
    login.begin("host", [&](auto exchange) { made = std::move(exchange.value()); });
    return made;
}

// The user's name, or "refused: " and the server's reason.
std::string outcome(ClientExchange& client, ServerMechanism& mechanism) {
    const auto server = mechanism.begin(kNow);
    Bytes challenge;
    while (server->identity() == nullptr) {
        auto answer = server->step(client.step(challenge).value().value());
        if (!answer) {
            return "refused: " + answer.error().message;
        }
        challenge = *answer;
    }
    REQUIRE((client.is_complete() || (client.step(challenge) && client.is_complete())));
    return server->identity()->name;
}

// The exchange of RFC 7677, section 3.
constexpr std::string_view kClientNonce = "rOprNGfwEbeRWgbNEkqO";
constexpr std::string_view kServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
constexpr std::string_view kSalt = "W22ZaJ0SNY7soEsUEjb6gQ==";
constexpr std::string_view kProof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
constexpr std::string_view kServerFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
const std::string kClientFirst = fmt::format("n,,n=user,r={}", kClientNonce);
const std::string kNonce = fmt::format("{}{}", kClientNonce, kServerNonce);
const std::string kServerFirst = fmt::format("r={},s={},i=4096", kNonce, kSalt);
const std::string kClientFinal = fmt::format("c=biws,r={},p={}", kNonce, kProof);

std::string salted_pencil() {
    return pbkdf2(Hash::sha256, "pencil", *from_base64(kSalt), 4096);
}

std::unique_ptr<ServerMechanism> scram_server(std::optional<WallTime> expiry = {}) {
    const auto credential = ScramCredential::of_salted_password(Hash::sha256, salted_pencil(),
                                                                *from_base64(kSalt), 4096);
    return make_scram_server(
        kScramKinds[0],
        [=](const std::string& name, bool is_token) -> std::optional<ScramAccount> {
            if (name != (is_token ? "id" : "user") && name != "a,b=c") {
                return std::nullopt;
            }
            return ScramAccount{*ScramCredential::parse(credential.to_string()),
                                {is_token ? "owner" : name, expiry, is_token}};
        },
        [] { return std::string(kServerNonce); });
}

struct Provider {
    testing::ManualLoop loop;
    testing::ScriptedNetwork network{loop};
    testing::MemoryFileSystem files;
    std::map<std::string, std::string, std::less<>> values{
        {"sasl.jaas.config",
         "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
         "unsecuredLoginStringClaim_sub=\"ann\";"}};
    std::shared_ptr<EVP_PKEY> key;

    KafkaProperties properties() {
        return {.find = [this](std::string_view name) -> std::optional<std::string> {
            const auto found = values.find(name);
            return found == values.end() ? std::nullopt : std::optional(found->second);
        }};
    }
    auto server() {
        return make_kafka_server(loop, network, files, "OAUTHBEARER", properties(), {});
    }

    void publish_new_key(std::string_view id) {
        key.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free);
        std::string x(32, '\0');
        std::size_t size = x.size();
        EVP_PKEY_get_raw_public_key(key.get(), reinterpret_cast<unsigned char*>(x.data()), &size);
        REQUIRE(files.replace_file(
            "/jwks", as_bytes(fmt::format(
                         R"({{"keys":[7,{{"kty":"OKP","crv":"Ed25519","kid":"{}","x":"{}"}}]}})",
                         id, to_base64_url(x)))));
    }

    std::string token(std::string_view header, std::string_view claims) const {
        const std::string text = to_base64_url(header) + "." + to_base64_url(claims);
        const std::shared_ptr<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
        std::string signature(64, '\0');
        std::size_t size = signature.size();
        EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get());
        EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                       reinterpret_cast<const unsigned char*>(text.data()), text.size());
        return text + "." + to_base64_url(signature);
    }
};

}  // namespace

TEST_CASE("a peer's name is cut between characters") {
    REQUIRE(shown(std::string(127, 'a') + "用户") == "'" + std::string(127, 'a') + "...'");
}

TEST_CASE("PLAIN takes a user's own password only") {
    const auto server = make_plain_server({{"ann", "secret"}, {"bob", "other"}});
    const auto as = [&](std::string_view user, std::string_view password) {
        return outcome(*exchange_of(*make_plain_login(user, password)), *server);
    };
    REQUIRE(as("ann", "secret") == "ann");
    REQUIRE(as("ann", "other") == "refused: wrong password for user 'ann'");
    REQUIRE(as("e\nve", "x") == "refused: the JAAS configuration has no user 'e?ve'");
    REQUIRE(as("eve", "").starts_with("refused"));
    REQUIRE(server->begin(kNow)->step(as_bytes("ann\0ann\0secret"sv)));
    REQUIRE_FALSE(server->begin(kNow)->step(as_bytes("bob\0ann\0secret"sv)));  // CVE-2017-12610
}

TEST_CASE("PLAIN can check a password against the SCRAM credential of its user") {
    const ScramKind& kind = kScramKinds[1];
    const auto stored = ScramCredential::of_password(kind.hash, "secret", kScramIterationsMin);
    const auto server = make_plain_server(kind, [&](const std::string& name, bool) {
        return name == "nobody" ? std::nullopt
                                : std::optional(ScramAccount{stored, {}, name == "decoy"});
    });
    const auto as = [&](std::string_view user, std::string_view password) {
        return outcome(*exchange_of(*make_plain_login(user, password)), *server);
    };
    REQUIRE(as("ann", "secret") == "ann");
    REQUIRE(as("ann", "other") == "refused: wrong password for user 'ann'");
    REQUIRE(as("decoy", "secret") == "refused: no credential for user 'decoy'");
    REQUIRE(as("nobody", "secret") == "refused: no credential for user 'nobody'");
}

TEST_CASE("both sides of SCRAM make the messages of RFC 7677") {
    const auto login = make_scram_login(kScramKinds[0], {"user", "pencil"},
                                        [] { return std::string(kClientNonce); });
    const auto client = exchange_of(*login);
    REQUIRE(as_text(**client->step({})) == kClientFirst);
    REQUIRE(as_text(**client->step(as_bytes(kServerFirst))) == kClientFinal);
    SECTION("the client believes the right signature") {
        REQUIRE(client->step(as_bytes(kServerFinal)));
        REQUIRE(client->is_complete());
    }
    SECTION("and no other") {
        REQUIRE_FALSE(client->step(as_bytes("v=")));
        REQUIRE_FALSE(client->is_complete());
    }
    const auto mechanism = scram_server();
    const auto server = mechanism->begin(kNow);
    REQUIRE(to_text(*server->step(as_bytes(kClientFirst))) == kServerFirst);
    REQUIRE(server->identity() == nullptr);
    REQUIRE(to_text(*server->step(as_bytes(kClientFinal))) == kServerFinal);
    REQUIRE(server->identity()->name == "user");
}

TEST_CASE("a right SCRAM proof counts only with the server's nonce (CVE-2024-56128)") {
    const auto mechanism = scram_server();
    const auto passes = [&](const std::string& nonce) {
        const std::string unproved = "c=biws,r=" + nonce;
        std::string proof = hmac(Hash::sha256, salted_pencil(), "Client Key");
        const std::string signature =
            hmac(Hash::sha256, digest(Hash::sha256, proof),
                 fmt::format("{},{},{}", kClientFirst.substr(3), kServerFirst, unproved));
        for (std::size_t i = 0; i < proof.size(); ++i) {
            proof[i] = static_cast<char>(proof[i] ^ signature[i]);
        }
        const auto server = mechanism->begin(kNow);
        REQUIRE(server->step(as_bytes(kClientFirst)));
        return server->step(as_bytes(unproved + ",p=" + to_base64(proof))).has_value();
    };
    REQUIRE(passes(kNonce));
    REQUIRE(passes(std::string(kClientNonce) + kNonce));  // as librdkafka before 2.6.1
    REQUIRE_FALSE(passes(std::string(kClientNonce)));
}

TEST_CASE("SCRAM answers for a user that does not exist as for a wrong password") {
    const auto server_with = [](std::string_view secret) {
        return make_scram_server(
            kScramKinds[0],
            [secret](const std::string& name, bool is_token) {
                return make_decoy_account(kScramKinds[0], secret, name, is_token);
            },
            [] { return "y"; });
    };
    const auto challenge = [&](std::string_view secret, const std::string& user) {
        return to_text(
            server_with(secret)->begin(kNow)->step(as_bytes("n,,n=" + user + ",r=x")).value());
    };
    REQUIRE(challenge("one", "eve") == challenge("one", "eve"));
    REQUIRE(challenge("one", "eve") != challenge("one", "mallory"));
    REQUIRE(challenge("one", "eve") != challenge("two", "eve"));
    const auto real = ScramCredential::of_password(Hash::sha256, "p", kScramIterationsMin);
    REQUIRE(challenge("one", "eve").size() ==
            fmt::format("r=xy,s={},i=4096", to_base64(real.salt)).size());
    REQUIRE(outcome(*exchange_of(*make_scram_login(kScramKinds[0], {"eve", ""})),
                    *server_with("one")) == "refused: no credential for user 'eve'");
}

TEST_CASE("SCRAM tells users from delegation tokens") {
    const auto as = [](ScramUser user, std::optional<WallTime> expiry = {}) {
        return outcome(*exchange_of(*make_scram_login(kScramKinds[0], user)),
                       *scram_server(expiry));
    };
    REQUIRE(as({"a,b=c", "pencil"}) == "a,b=c");
    REQUIRE(as({"user", "pen"}) == "refused: wrong password for user 'user'");
    REQUIRE(as({"id", "pencil"}) == "refused: no credential for user 'id'");
    REQUIRE(as({"id", "pencil", true}, kNow) == "owner");
    REQUIRE(as({"id", "pencil", true}, WallTime{1}) ==
            "refused: delegation token 'id' has expired");
    REQUIRE_FALSE(scram_server()->begin(kNow)->step(as_bytes("n,a=root,n=user,r=x")));
}

TEST_CASE("OAUTHBEARER without a handler makes and takes unsigned tokens") {
    Provider provider;
    const auto login = make_kafka_login(provider.loop, provider.network, provider.files,
                                        "OAUTHBEARER", provider.properties());
    REQUIRE(outcome(*exchange_of(**login), **provider.server()) == "ann");
    provider.values["sasl.server.callback.handler.class"] = "com.example.Handler";
    REQUIRE(provider.server().error().code == Errc::unsupported);
}

TEST_CASE("OAUTHBEARER with JWKS checks signature, issuer, audience and time") {
    Provider provider;
    provider.values.insert(
        {{"sasl.server.callback.handler.class",
          "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"},
         {"sasl.oauthbearer.jwks.endpoint.url", "file:/jwks"},
         {"sasl.oauthbearer.expected.issuer", "idp"},
         {"sasl.oauthbearer.expected.audience", "other, kafka"}});
    REQUIRE_FALSE(provider.server());
    provider.publish_new_key("one");
    const auto server = std::move(provider.server().value());
    const auto shown = [&](const std::string& token) {
        return outcome(*make_bearer_exchange(token, {{"cluster", "a"}}), *server);
    };
    const auto claims = [](std::string_view issuer, std::string_view audience, int seconds) {
        return fmt::format(R"({{"sub":"ann","iss":"{}","aud":["{}"],"exp":{}}})", issuer, audience,
                           kNow.millis / 1000 + seconds);
    };
    const std::string header = R"({"alg":"EdDSA","kid":"one"})";
    const std::string good = claims("idp", "kafka", 60);
    REQUIRE(shown(provider.token(header, good)) == "ann");
    REQUIRE(shown(provider.token(header, claims("idp", "kafka", -29))) == "ann");
    REQUIRE(shown(provider.token(header, claims("idp", "kafka", -30))).contains("expired"));
    REQUIRE(shown(provider.token(header, claims("evil", "kafka", 60))).contains("issuer"));
    REQUIRE(shown(provider.token(header, claims("idp", "web", 60))).contains("audience"));
    REQUIRE(shown(to_base64_url(R"({"alg":"none"})") + "." + to_base64_url(good) + ".")
                .contains("not allowed"));
    REQUIRE(shown(provider.token(std::string(9000, '['), good)).contains("no JWT"));
    const auto with = [&](std::string_view more) {  // a later claim replaces an earlier one
        return provider.token(header,
                              fmt::format("{},{}}}", good.substr(0, good.size() - 1), more));
    };
    REQUIRE(shown(with(R"("nbf":"4000000000")")).contains("nbf is not a number"));
    REQUIRE(shown(with(R"("sub":" admin\n")")).contains("' admin?'"));
    REQUIRE(shown(with(R"("sub":"Ann Lee")")) == "Ann Lee");
    // The claims of a token with a wrong signature are not parsed.
    REQUIRE(shown(to_base64_url(header) + "." + to_base64_url("{") + ".AAAA")
                .contains("signature is wrong"));
    REQUIRE(shown(provider.token(header, "{")).contains("claims are not a JSON object"));

    provider.publish_new_key("two");
    REQUIRE(shown(provider.token(header, good)).contains("signature is wrong"));
    REQUIRE(shown(provider.token(R"({"alg":"EdDSA","kid":"two"})", good)) == "ann");
    provider.publish_new_key("three");
    const std::string third = provider.token(R"({"alg":"EdDSA","kid":"three"})", good);
    REQUIRE(shown(third).contains("no key 'three'"));
    provider.loop.advance(10s);
    REQUIRE(shown(third) == "ann");
}

}  // namespace mechanisms_test
