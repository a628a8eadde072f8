#include "lib/sasl/digest_md5.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

// RFC 2831, 2.1.2.
constexpr std::size_t kDigestTokenBytesMax = 4096;
constexpr std::size_t kDigestNonceBytes = 30;
constexpr std::string_view kFirstUse = "00000001";
constexpr std::string_view kBlanks = " \t\r\n";

// The name=value pairs of one token. Names are in lower case, values without their quotes.
class Directives {
 public:
    static Result<Directives> parse(BytesView token) {
        if (token.size() > kDigestTokenBytesMax) {
            return fail(Errc::malformed, fmt::format("a DIGEST-MD5 token has {} bytes, at most {}",
                                                     token.size(), kDigestTokenBytesMax));
        }
        Directives result;
        std::string_view rest = as_text(token);
        for (skip(rest, ", \t\r\n"); !rest.empty(); skip(rest, ", \t\r\n")) {
            const std::size_t equals = rest.find('=');
            if (equals == std::string_view::npos) {
                return fail(Errc::malformed, "the token is not one of DIGEST-MD5");
            }
            const std::string name = lower_case(java::trim(rest.substr(0, equals)));
            rest.remove_prefix(equals + 1);
            std::string value = TRY(read_value(rest));
            // A server may offer several realms; the first one is taken.
            if (!result.x_values.try_emplace(name, std::move(value)).second && name != "realm") {
                return fail(Errc::malformed, "a DIGEST-MD5 token has a directive twice");
            }
        }
        return result;
    }

    std::optional<std::string> find(std::string_view name) const {
        const auto found = x_values.find(name);
        return found == x_values.end() ? std::nullopt : std::optional(found->second);
    }
    Result<std::string> need(std::string_view name) const {
        std::optional<std::string> value = find(name);
        if (!value) {
            return fail(Errc::malformed, fmt::format("a DIGEST-MD5 token lacks {}", name));
        }
        return std::move(*value);
    }

 private:
    static void skip(std::string_view& rest, std::string_view characters) {
        rest.remove_prefix(std::min(rest.find_first_not_of(characters), rest.size()));
    }

    static Result<std::string> read_value(std::string_view& rest) {
        skip(rest, kBlanks);
        if (!rest.starts_with('"')) {
            const std::string_view bare = rest.substr(0, rest.find(','));
            rest.remove_prefix(bare.size());
            return std::string(java::trim(bare));
        }
        std::string value;
        for (std::size_t at = 1; at < rest.size(); ++at) {
            if (rest[at] == '"') {
                rest.remove_prefix(at + 1);
                return value;
            }
            if (rest[at] == '\\' && at + 1 < rest.size()) {
                ++at;
            }
            value += rest[at];
        }
        return fail(Errc::malformed, "a quote in a DIGEST-MD5 token is not closed");
    }

    std::map<std::string, std::string, std::less<>> x_values;
};

std::string quote(std::string_view value) {
    std::string text = "\"";
    for (const char c : value) {
        if (c == '"' || c == '\\') {
            text += '\\';
        }
        text += c;
    }
    return text + '"';
}

// UTF-8 as ISO 8859-1 if that has all its characters, and unchanged otherwise (RFC 2831, 2.1.2.1).
std::string latin1_if_possible(std::string_view text) {
    std::string latin1;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const auto lead = static_cast<unsigned char>(text[at]);
        if (lead < 0x80) {
            latin1 += text[at];
        } else if ((lead == 0xc2 || lead == 0xc3) && at + 1 < text.size()) {
            const auto tail = static_cast<unsigned char>(text[++at]);
            latin1 += static_cast<char>(((lead & 3U) << 6) | (tail & 0x3fU));
        } else {
            return std::string(text);
        }
    }
    return latin1;
}

std::string hex_md5(std::string_view data) {
    return to_hex(as_bytes(digest(Hash::md5, data)));
}

std::string uri_of(const DigestService& service) {
    return service.protocol + "/" + service.server_name;
}

// What both sides put into their proofs.
struct Conversation {
    std::string user;
    std::string realm;
    std::string nonce;
    std::string client_nonce;
    std::string uri;
    std::optional<std::string> authzid;

    // The hash of name and password, in the encoding that the RFC asks for.
    std::string secret(std::string_view password) const {
        return digest(Hash::md5,
                      fmt::format("{}:{}:{}", latin1_if_possible(user), latin1_if_possible(realm),
                                  latin1_if_possible(password)));
    }
    // The same in UTF-8 throughout, as some clients compute it (Python's pure-sasl).
    std::string utf8_secret(std::string_view password) const {
        return digest(Hash::md5, fmt::format("{}:{}:{}", user, realm, password));
    }
    std::string client_proof(std::string_view secret) const {
        return proof(secret, "AUTHENTICATE");
    }
    std::string server_proof(std::string_view secret) const { return proof(secret, ""); }

 private:
    std::string proof(std::string_view secret, std::string_view method) const {
        const std::string session =
            fmt::format("{}:{}:{}{}", secret, nonce, client_nonce, authzid ? ":" + *authzid : "");
        return hex_md5(fmt::format("{}:{}:{}:{}:auth:{}", hex_md5(session), nonce, kFirstUse,
                                   client_nonce, hex_md5(fmt::format("{}:{}", method, uri))));
    }
};

struct Credentials {
    DigestService service;
    std::string user;
    std::string password;
};

class DigestClientExchange final : public ClientExchange {
 public:
    explicit DigestClientExchange(Credentials credentials) : x_own(std::move(credentials)) {}

    Result<std::optional<Bytes>> step(BytesView challenge) override {
        // An error leaves the exchange in the state `failed`.
        switch (std::exchange(x_state, State::failed)) {
            case State::fresh:
                x_state = State::asked;
                return Bytes();
            case State::asked:
                return respond(TRY(Directives::parse(challenge)));
            case State::responded:
                return verify(TRY(Directives::parse(challenge)));
            case State::complete:
            case State::failed:
                break;
        }
        return fail(Errc::malformed, "a token came after the end of DIGEST-MD5");
    }
    bool is_complete() const override { return x_state == State::complete; }

 private:
    enum class State { fresh, asked, responded, complete, failed };

    Result<std::optional<Bytes>> respond(const Directives& challenge) {
        const std::string offered = challenge.find("qop").value_or("auth");
        const std::vector<std::string_view> qualities = java::parse_list(offered);
        if (std::ranges::find(qualities, "auth") == qualities.end()) {
            return fail(Errc::unsupported, "the server asks for a security layer of DIGEST-MD5");
        }
        const Conversation talk{.user = x_own.user,
                                .realm = challenge.find("realm").value_or(""),
                                .nonce = TRY(challenge.need("nonce")),
                                .client_nonce = to_base64(random_bytes(kDigestNonceBytes)),
                                .uri = uri_of(x_own.service),
                                .authzid = std::nullopt};
        const std::string secret = talk.secret(x_own.password);
        x_server_proof = talk.server_proof(secret);
        x_state = State::responded;
        return to_bytes(fmt::format(
            "charset=utf-8,username={},realm={},nonce={},nc={},cnonce={},digest-uri={},response={},qop=auth",
            quote(talk.user), quote(talk.realm), quote(talk.nonce), kFirstUse,
            quote(talk.client_nonce), quote(talk.uri), talk.client_proof(secret)));
    }

    Result<std::optional<Bytes>> verify(const Directives& challenge) {
        if (!is_same_secret(TRY(challenge.need("rspauth")), x_server_proof)) {
            return fail(Errc::invalid_argument, "the server does not know the password");
        }
        x_state = State::complete;
        return std::nullopt;
    }

    Credentials x_own;
    State x_state = State::fresh;
    std::string x_server_proof;
};

using Users = std::map<std::string, std::string>;

class DigestServerExchange final : public ServerExchange {
 public:
    DigestServerExchange(const DigestService& service, const Users& users)
        : x_service(service), x_users(users) {}

    Result<Bytes> step(BytesView response) override {
        switch (std::exchange(x_state, State::over)) {
            case State::fresh:
                return challenge();
            case State::challenged:
                return verify(TRY(Directives::parse(response)));
            case State::over:
                break;
        }
        return fail(Errc::malformed, "a token came after the end of DIGEST-MD5");
    }

 private:
    enum class State { fresh, challenged, over };

    // A first token can only ask to resume an earlier login, which a server may pass over (RFC 2831, 2.2.2).
    Bytes challenge() {
        x_nonce = to_base64(random_bytes(kDigestNonceBytes));
        x_state = State::challenged;
        return to_bytes(fmt::format("realm={},nonce={},charset=utf-8,algorithm=md5-sess",
                                    quote(x_service.server_name), quote(x_nonce)));
    }

    Result<Conversation> read(const Directives& response) const {
        Conversation talk{.user = TRY(response.need("username")),
                          .realm = response.find("realm").value_or(""),
                          .nonce = TRY(response.need("nonce")),
                          .client_nonce = TRY(response.need("cnonce")),
                          .uri = TRY(response.need("digest-uri")),
                          .authzid = response.find("authzid")};
        if (talk.nonce != x_nonce ||
            response.find("nc").value_or(std::string(kFirstUse)) != kFirstUse) {
            return fail(Errc::invalid_argument, "the response is to another challenge");
        }
        if (response.find("qop").value_or("auth") != "auth") {
            return fail(Errc::unsupported, "the client asks for a security layer of DIGEST-MD5");
        }
        if (talk.realm != x_service.server_name ||
            !java::equals_ignoring_case(talk.uri, uri_of(x_service))) {
            return fail(Errc::invalid_argument,
                        fmt::format("the client logs in to {} in the realm {}; this is {}",
                                    shown(talk.uri), shown(talk.realm), uri_of(x_service)));
        }
        return talk;
    }

    Result<Bytes> verify(const Directives& response) {
        const Conversation talk = TRY(read(response));
        const std::string given = TRY(response.need("response"));
        const auto user = x_users.find(talk.user);
        // An unknown user costs the same time as a wrong password.
        const std::string_view password = user == x_users.end() ? x_nonce : user->second;
        for (const std::string& secret : {talk.secret(password), talk.utf8_secret(password)}) {
            if (is_same_secret(given, talk.client_proof(secret)) && user != x_users.end()) {
                x_identity.emplace().name = talk.user;
                return to_bytes("rspauth=" + talk.server_proof(secret));
            }
        }
        return fail(Errc::invalid_argument,
                    user == x_users.end()
                        ? fmt::format("there is no user {}", shown(talk.user))
                        : fmt::format("the password of user {} is wrong", shown(talk.user)));
    }

    const DigestService& x_service;
    const Users& x_users;
    State x_state = State::fresh;
    std::string x_nonce;
};

}  // namespace

std::unique_ptr<Login> make_digest_md5_login(DigestService service, std::string user,
                                             std::string password) {
    const Credentials own{std::move(service), std::move(user), std::move(password)};
    return std::make_unique<LocalLogin>(
        "DIGEST-MD5", [own] { return std::make_unique<DigestClientExchange>(own); });
}

std::unique_ptr<ServerMechanism> make_digest_md5_server(DigestService service, Users users) {
    return std::make_unique<ServerMechanism>(
        [service = std::move(service), users = std::move(users)](WallTime) {
            return std::make_unique<DigestServerExchange>(service, users);
        });
}

}  // namespace millrace::sasl
