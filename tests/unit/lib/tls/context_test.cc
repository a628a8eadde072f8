#include "lib/tls/engine.h"
#include "lib/tls/openssl_context.h"
#include "tests/unit/lib/tls/fixture.h"

namespace millrace::tls::context_test {
namespace {

using Catch::Contains;

std::string load_error(const Settings& settings) {
    return error_of(Context::load(*Pki::get().files, settings));
}

std::string handshake(const Settings& client, Settings server) {
    server.client_auth = ClientAuth::required;
    return error_of(Pki::get().load(client)->check_handshake_with(*Pki::get().load(server)));
}

TEST_CASE("a PEM key store may be one line of text, and its key encrypted") {
    const Pki& pki = Pki::get();
    pki.run("openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in alice.key -out sealed.key -passout pass:k");
    Settings settings = pki.settings("");
    settings.key_store.text = pki.text("alice.crt") + pki.text("sealed.key");
    std::ranges::replace(settings.key_store.text, '\n', ' ');
    REQUIRE_THAT(load_error(settings), Contains("has a password of its own"));
    settings.key_password = "canary";
    REQUIRE(load_error(settings) == "key store given as text: the key's password is wrong");
    settings.key_password = "k";
    REQUIRE(handshake(settings, pki.settings("server")) == "no error");

    settings.key_store.text = pki.text("alice.key") + pki.text("server.crt");
    REQUIRE_THAT(load_error(settings), Contains("belongs to the private key"));
    settings.key_store.text = pki.text("alice.crt");
    REQUIRE_THAT(load_error(settings), Contains("no private key"));
    settings.key_store.text = "-----BEGIN CERTIFICATE----- AAAA";
    REQUIRE_THAT(load_error(settings), Contains("no END line"));
    REQUIRE_THAT(load_error(pki.settings("absent")), Contains("absent.pem"));
}

TEST_CASE("a key may be encrypted with each cipher that Java reads") {
    const Pki& pki = Pki::get();
    for (const char* cipher : {"-v2 aes256", "-v1 PBE-MD5-DES", "-v1 PBE-SHA1-RC4-128",
                               "-v1 PBE-SHA1-RC4-40", "-v1 PBE-SHA1-RC2-128"}) {
        CAPTURE(cipher);
        pki.run(fmt::format(
            "openssl pkcs8 -topk8 {} -provider legacy -provider default -in alice.key -passout pass:k | cat - alice.crt >sealed.pem",
            cipher));
        Settings settings = pki.settings("sealed");
        settings.key_password = "k";
        REQUIRE(load_error(settings) == "no error");
        settings.key_password = "other";
        REQUIRE_THAT(load_error(settings), Contains("the key's password is wrong"));
    }
}

// Options of `openssl x509` for an expired certificate. Versions with -not_after refuse -days -1.
const std::string kExpired =
    "$(openssl x509 -help 2>&1 | grep -q not_after && "
    "echo -not_before 20200101000000Z -not_after 20200102000000Z || echo -days -1)";

TEST_CASE("an authority may have expired only if it is in the trust store") {
    const Pki& pki = Pki::get();
    pki.issue("old", "ca", "");
    pki.issue("heir", "old", "");
    pki.run(
        "echo basicConstraints=CA:TRUE >authority; renew=\"openssl x509 -req " + kExpired +
        " -extfile authority\"; "
        "openssl req -new -key old.key -subj /CN=old -out old.csr && $renew -in old.csr -key old.key -out root.crt && "
        "$renew -in old.csr -CA ca.crt -CAkey ca.key -out link.crt && cat old.key root.crt >root.pem");
    pki.run(
        "openssl req -new -key heir.key -subj /CN=heir | openssl x509 -req -CA root.crt -CAkey old.key | cat - heir.key >heir.pem");
    Settings server = pki.settings("server");
    Settings client = pki.settings("");
    client.key_store.text = pki.text("heir.pem") + pki.text("link.crt");
    REQUIRE_THAT(handshake(client, server), Contains("'CN=old' expired at"));
    client.key_store.text = pki.text("heir.pem") + pki.text("root.crt");
    REQUIRE_THAT(handshake(client, server), Contains("is not trusted"));
    server.trust_store.path = pki.path("root.crt");
    REQUIRE(handshake(client, server) == "no error");
    REQUIRE_THAT(handshake(pki.settings("root"), server), Contains("'CN=old' expired at"));
    // The name of the authority, and another key.
    pki.run(
        "echo authorityKeyIdentifier=none >unnamed && "
        "openssl req -x509 -key alice.key -subj /CN=old -out forged.crt && openssl req -new -key heir.key -subj /CN=heir | "
        "openssl x509 -req -extfile unnamed -CA forged.crt -CAkey alice.key | cat - heir.key >forged.pem");
    REQUIRE_THAT(handshake(pki.settings("forged"), server), Contains("'CN=heir' is refused"));
}

// NAME.pem: alice's key with a certificate that does not identify its issuer's key.
void issue_bare(const std::string& name, const std::string& subject, const std::string& issuer,
                const std::string& more = "") {
    Pki::get().run(fmt::format(
        "printf 'subjectKeyIdentifier=none\\nauthorityKeyIdentifier=none\\n' >bare; "
        "openssl req -new -key alice.key -subj /CN={1} | openssl x509 -req -extfile bare "
        "-CA {2}.crt -CAkey {2}.key {3} | cat - alice.key >{0}.pem",
        name, subject, issuer, more));
}

TEST_CASE("a trust store may hold several authorities of one name") {
    const Pki& pki = Pki::get();
    for (const char* name : {"first", "second", "third"}) {
        pki.issue(name, "", "-subj /CN=twin");
        issue_bare(fmt::format("of-{}", name), "client", name);
    }
    Settings server = pki.settings("server");
    server.trust_store = {.text = pki.text("first.crt") + pki.text("second.crt")};
    for (const char* name : {"of-first", "of-second", "first", "second"}) {
        REQUIRE(handshake(pki.settings(name), server) == "no error");
    }
    Settings client = pki.settings("of-third");
    REQUIRE_THAT(handshake(client, server), Contains("is not trusted"));
    client.key_store.text = pki.text("of-third.pem") + pki.text("third.crt");
    REQUIRE_THAT(handshake(client, server), Contains("is not trusted"));
}

TEST_CASE("a certificate may have the subject of its authority") {
    const Pki& pki = Pki::get();
    Settings server = pki.settings("server");
    issue_bare("namesake", "ca", "ca");
    REQUIRE(handshake(pki.settings("namesake"), server) == "no error");
    REQUIRE(handshake(server, pki.settings("namesake")) == "no error");
    issue_bare("late-namesake", "ca", "ca", kExpired);
    REQUIRE_THAT(handshake(pki.settings("late-namesake"), server), Contains("expired at"));
    pki.issue("impostor", "", "-subj /CN=ca");
    issue_bare("of-impostor", "ca", "impostor");
    REQUIRE_THAT(handshake(pki.settings("impostor"), server), Contains("is not trusted"));
    REQUIRE_THAT(handshake(pki.settings("of-impostor"), server), Contains("is not trusted"));
    // A trusted peer is no authority.
    pki.issue("peer", "", "-addext basicConstraints=CA:FALSE");
    issue_bare("of-peer", "peer", "peer");
    server.trust_store = {.path = pki.path("peer.crt")};
    REQUIRE_THAT(handshake(pki.settings("of-peer"), server), Contains("is not trusted"));
}

TEST_CASE("the extended key usage counts in the peer's own certificate only") {
    const Pki& pki = Pki::get();
    pki.issue("for-servers", "ca", "-addext extendedKeyUsage=serverAuth");
    pki.issue("below", "for-servers", "");
    Settings client = pki.settings("");
    client.key_store.text = pki.text("below.pem") + pki.text("for-servers.crt");
    REQUIRE(handshake(client, pki.settings("server")) == "no error");
    pki.issue("for-all", "ca", "-addext extendedKeyUsage=anyExtendedKeyUsage");
    REQUIRE(handshake(pki.settings("for-all"), pki.settings("for-all")) == "no error");
    pki.issue("for-clients", "ca", "-addext extendedKeyUsage=clientAuth");
    REQUIRE_THAT(handshake(client, pki.settings("for-clients")), Contains("serverAuth"));
    // Without a purpose, an issuer must still be an authority.
    pki.issue("no-authority", "ca", "-addext basicConstraints=CA:FALSE");
    pki.issue("below", "no-authority", "");
    client.key_store.text = pki.text("below.pem") + pki.text("no-authority.crt");
    REQUIRE_THAT(handshake(client, pki.settings("server")), Contains("invalid CA certificate"));
}

TEST_CASE("SHA-1 may sign below a trust store; MD5 and short keys stay refused") {
    const Pki& pki = Pki::get();
    pki.run(
        "openssl req -x509 -newkey rsa:1024 -nodes -sha1 -subj /CN=aged -keyout aged.key -out aged.crt && "
        "openssl req -x509 -newkey rsa:768 -nodes -sha1 -subj /CN=short -keyout short.key -out short.crt -CA aged.crt -CAkey aged.key");
    pki.issue("branch", "aged", "-sha1");
    pki.issue("twig", "branch", "-sha1");
    pki.issue("broken", "aged", "-md5");
    pki.issue("below-short", "short", "-sha1");
    Settings both{.key_store = {.text = pki.text("twig.pem") + pki.text("branch.crt")},
                  .trust_store = {.text = pki.text("aged.crt")}};
    for (const char* version : {"TLSv1.2", "TLSv1.3"}) {
        both.protocols = {version};
        REQUIRE(handshake(both, both) == "no error");
    }
    REQUIRE_THAT(handshake(both, pki.settings("server")), Contains("is not trusted"));

    Settings other = both;
    other.trust_store = {};
    ::setenv("SSL_CERT_FILE", pki.path("aged.crt").c_str(), 1);
    const std::string by_system = handshake(other, both);
    ::unsetenv("SSL_CERT_FILE");
    REQUIRE_THAT(by_system, Contains("'CN=twig' is signed with a digest that is too weak"));

    REQUIRE_THAT(load_error(pki.settings("broken")), Contains("cannot be used"));
    // A peer without our rules shows it all the same.
    const auto lax = pki.load(both);
    SSL_CTX* const native = OpensslContext::of(*lax).native();
    SSL_CTX_set_security_level(native, 0);
    SSL_CTX_use_certificate_file(native, pki.path("broken.crt").c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(native, pki.path("broken.key").c_str(), SSL_FILETYPE_PEM);
    REQUIRE_THAT(error_of(pki.load(both)->check_handshake_with(*lax)),
                 Contains("'CN=broken' is signed with a digest that is too weak"));

    other = both;
    other.key_store.text = pki.text("short.key") + pki.text("short.crt");
    REQUIRE_THAT(load_error(other), Contains("cannot be used"));
    other.key_store.text = pki.text("below-short.pem");
    both.trust_store.text += pki.text("short.crt");
    REQUIRE_THAT(handshake(other, both), Contains("key too weak"));
}

TEST_CASE("PKCS12 stores are read with old and new ciphers, and their chains are sent") {
    const Pki& pki = Pki::get();
    pki.issue("middle", "ca", "");
    pki.issue("leaf", "middle", "");
    REQUIRE_THAT(handshake(pki.settings("leaf"), pki.settings("server")), Contains("not trusted"));
    for (const char* ciphers : {"", "-legacy"}) {
        pki.run(fmt::format(
            "openssl pkcs12 -export {0} -in leaf.pem -certfile middle.crt -out k.p12 -passout pass:pä && "
            "openssl pkcs12 -export {0} -nokeys -in ca.crt -out t.p12 -passout pass:",
            ciphers));
        Settings settings{.key_store = {.path = pki.path("k.p12"), .password = "pä"},
                          .trust_store = {.path = pki.path("t.p12")}};
        REQUIRE(handshake(settings, pki.settings("server")) == "no error");
        settings.key_store.password = "other";
        REQUIRE_THAT(load_error(settings), Contains("the store's password is wrong"));
    }
    // Of a key's chain a trust store trusts the first certificate only.
    pki.issue("sibling", "middle", "");
    Settings server = pki.settings("server");
    server.trust_store = {.path = pki.path("k.p12"), .password = "pä"};
    REQUIRE(handshake(pki.settings("leaf"), server) == "no error");
    REQUIRE_THAT(handshake(pki.settings("sibling"), server), Contains("not trusted"));
}

TEST_CASE("of several keys a client shows the one whose issuer the server names") {
    const Pki& pki = Pki::get();
    Settings client = pki.settings("");
    client.key_store.text = pki.text("stranger.pem") + pki.text("alice.pem");
    REQUIRE(handshake(client, pki.settings("server")) == "no error");
}

TEST_CASE("a client without a certificate is told that this is why it is refused") {
    const Pki& pki = Pki::get();
    const auto [version, alert] = GENERATE(std::pair("TLSv1.2", "alert bad certificate"),
                                           std::pair("TLSv1.3", "alert certificate required"));
    Settings settings = pki.settings("server");
    settings.client_auth = ClientAuth::required;
    settings.protocols = {version};
    const auto server_context = pki.load(settings);
    const auto client_context = pki.load(pki.settings(""));
    Engine server(*server_context);
    Engine client(*client_context, Engine::AnyServer{});
    Bytes flight;
    BytesView input;
    Result<bool> is_done = false;
    for (int round = 0; round < 2; ++round) {
        is_done = client.handshake(input);
        input = flight = client.take_output();
        REQUIRE(bool(server.handshake(input)) == (round == 0));
        input = flight = server.take_output();
    }
    // In TLS 1.3 the client is done before the server has seen its certificate.
    runtime::InputBuffer plain;
    REQUIRE_THAT(
        *is_done ? error_of(client.decrypt(input, plain)) : error_of(client.handshake(input)),
        Contains(alert) && Contains("key store"));
}

TEST_CASE("a refused certificate is named with the reason") {
    const Pki& pki = Pki::get();
    Settings server = pki.settings("server");
    REQUIRE_THAT(handshake(pki.settings(""), server), Contains("did not return a certificate"));
    REQUIRE_THAT(handshake(pki.settings("stranger"), server),
                 Contains("'CN=stranger' is not trusted"));
    pki.issue("web", "ca", "-addext extendedKeyUsage=serverAuth");
    REQUIRE_THAT(handshake(pki.settings("web"), server), Contains("clientAuth"));
    pki.run(
        "openssl req -new -key alice.key -subj /CN=alice | openssl x509 -req -CA ca.crt -CAkey ca.key " +
        kExpired + " | cat - alice.key >late.pem");
    REQUIRE_THAT(handshake(pki.settings("late"), server), Contains("'CN=alice' expired at"));

    pki.run(
        "printf '[ca]\\ndefault_ca=d\\n[d]\\ndatabase=index\\ndefault_md=sha256\\n' >cnf; : >index; "
        "ca='openssl ca -config cnf -cert ca.crt -keyfile ca.key'; "
        "$ca -revoke alice.crt >&2 && $ca -gencrl -crldays 1 -out ca.crl");
    pki.run(
        "printf 'policy=p\\nserial=serial\\nnew_certs_dir=.\\n[p]\\ncommonName=supplied\\n' >>cnf; echo 01 >serial; "
        "openssl req -new -key alice.key -subj /CN=early -out early.csr && openssl ca -batch -notext -config cnf -cert ca.crt -keyfile ca.key "
        "-startdate 20990101000000Z -enddate 20990102000000Z -in early.csr | cat - alice.key >early.pem");
    REQUIRE_THAT(handshake(pki.settings("early"), server), Contains("'CN=early' is not valid yet"));
    server.crl_paths = {pki.path("ca.crl")};
    REQUIRE_THAT(handshake(pki.settings("alice"), server), Contains("'CN=alice' is revoked"));
    REQUIRE(handshake(pki.settings("server"), server) == "no error");
    issue_bare("unlisted", "ca", "ca");
    REQUIRE(handshake(pki.settings("unlisted"), server) != "no error");
    server.trust_store = {.text = pki.text("alice.crt") + pki.text("ca.crt")};
    REQUIRE_THAT(handshake(pki.settings("alice"), server), Contains("'CN=alice' is revoked"));
    pki.run(
        "ca='openssl ca -config cnf -cert ca.crt -keyfile ca.key'; openssl x509 -in unlisted.pem -out listed.crt && "
        "$ca -revoke listed.crt >&2 && $ca -gencrl -crldays 1 -out ca.crl");
    server.trust_store = {.text = pki.text("listed.crt") + pki.text("ca.crt")};
    REQUIRE(handshake(pki.settings("unlisted"), server) != "no error");
}

TEST_CASE("a revoked intermediate authority shuts out all that descend from it") {
    const Pki& pki = Pki::get();
    pki.issue("upper", "ca", "");
    pki.issue("lower", "upper", "");
    pki.issue("bob", "lower", "-addext basicConstraints=CA:FALSE");
    pki.run(
        "cat lower.crt upper.crt >>bob.pem && cat ca.crt upper.crt lower.crt >all.crt && "
        "printf '[ca]\\ndefault_ca=d\\n[d]\\ndatabase=listed\\ndefault_md=sha256\\n' >lists.cnf && "
        "list() { : >listed; ca=\"openssl ca -config lists.cnf -cert $1.crt -keyfile $1.key\"; "
        "{ [ $2 = none ] || $ca -revoke $2.crt >&2; } && $ca -gencrl -crldays 1 -out $1-$2.crl; }; "
        "list lower none && list upper none && list upper lower && list ca none && list ca upper");
    const std::string trusted = GENERATE("ca.crt", "all.crt", "upper.crt");
    CAPTURE(trusted);
    const auto with_list = [&](const std::string& list) {
        Settings server = pki.settings("server");
        server.client_auth = ClientAuth::required;
        server.trust_store.path = pki.path(trusted);
        server.crl_paths = {pki.path("lower-none.crl"), pki.path(list + ".crl")};
        return handshake(pki.settings("bob"), server);
    };
    // Only the issuer of the peer's own certificate needs a list.
    for (const char* const harmless : {"lower-none", "upper-none", "ca-none"}) {
        REQUIRE(with_list(harmless) == "no error");
    }
    REQUIRE_THAT(with_list("upper-lower"), Contains("'CN=lower', which is revoked"));
    REQUIRE_THAT(with_list("ca-upper"), Contains("'CN=upper', which is revoked"));
}

TEST_CASE("protocols and cipher suites have Java's names") {
    Settings client = Pki::get().settings("alice");
    Settings server = Pki::get().settings("server");
    client.protocols = {"TLSv1.2", "TLSv1.1"};
    REQUIRE(handshake(client, server) == "no error");
    server.cipher_suites = {"TLS_AES_256_GCM_SHA384"};
    REQUIRE_THAT(handshake(client, server), Contains("the same version"));
    server.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"};
    REQUIRE_THAT(handshake(client, server), Contains("no shared cipher"));
    client.cipher_suites = server.cipher_suites;
    REQUIRE(handshake(client, server) == "no error");
    client.protocols = {"TLSv1"};
    REQUIRE_THAT(load_error(client), Contains("nothing to speak"));
    client.protocols = {"TLS1.2"};
    REQUIRE_THAT(load_error(client), Contains("no version of TLS"));
    server.cipher_suites = {"AES128-SHA"};
    REQUIRE_THAT(load_error(server), Contains("no cipher suite"));
}

TEST_CASE("a subject is spelled as Java spells it") {
    const Pki& pki = Pki::get();
    pki.issue("odd", "ca", "-utf8 -subj '/DC=org/O=A, B=C/OU=x+UID=y/CN= Zoë/emailAddress=a@b'");
    const Certificate certificate = pki.load(pki.settings("odd"))->certificates().at(0);
    REQUIRE(certificate.subject ==
            "1.2.840.113549.1.9.1=#1603614062,CN=\\ Zoë,OU=x+UID=y,O=A\\, B\\=C,DC=org");
    REQUIRE(certificate.issuer == "CN=ca");
}

TEST_CASE("which hosts a certificate names") {
    const Certificate server = Pki::get().load(Pki::get().settings("server"))->certificates().at(0);
    for (const char* host : {"localhost", "LocalHost.", "127.0.0.1", "::1", "0:0:0:0:0:0:0:1"}) {
        REQUIRE(server.names_host(host));
    }
    for (const char* host : {"server", "127.0.0.2", "localhost.example", ""}) {
        REQUIRE_FALSE(server.names_host(host));
    }
    const Certificate wild{.dns_names = {"*.a.org", "k-*.b.org", "*", "c.*"}};
    REQUIRE(wild.names_host("x.a.org"));
    REQUIRE(wild.names_host("k-0.b.org"));
    for (const char* host : {"a.org", "x.y.a.org", "z-0.b.org", "x", "c.org"}) {
        REQUIRE_FALSE(wild.names_host(host));
    }
    REQUIRE(Certificate{.common_name = "old"}.names_host("old"));
    REQUIRE_FALSE(Certificate{.common_name = "10.0.0.1"}.names_host("10.0.0.1"));
}

}  // namespace
}  // namespace millrace::tls::context_test
