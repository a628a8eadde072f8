#include "lib/sasl/gss_library.h"

#include <dlfcn.h>
#include <fmt/format.h>

#include <cstdlib>

#include "lib/sasl/jaas.h"

namespace millrace::sasl::gss {
namespace {

constexpr const char* kFile = "libgssapi_krb5.so.2";

Result<Library> open_library(std::string_view jvm_flags) {
    if (const auto path = system_property(jvm_flags, "java.security.krb5.conf")) {
        setenv("KRB5_CONFIG", path->c_str(), 1);
    }
    void* file = dlopen(kFile, RTLD_NOW | RTLD_LOCAL);
    const char* missing = file == nullptr ? kFile : nullptr;
    const auto find = [&]<class Function>(Function& function, const char* name) {
        if (missing == nullptr) {
            function = reinterpret_cast<Function>(dlsym(file, name));
            missing = function == nullptr ? name : nullptr;
        }
    };
    Library library{};
    find(library.import_name, "gss_import_name");
    find(library.display_name, "gss_display_name");
    find(library.acquire_cred_from, "gss_acquire_cred_from");
    find(library.inquire_cred, "gss_inquire_cred");
    find(library.init_sec_context, "gss_init_sec_context");
    find(library.accept_sec_context, "gss_accept_sec_context");
    find(library.wrap, "gss_wrap");
    find(library.unwrap, "gss_unwrap");
    find(library.display_status, "gss_display_status");
    find(library.release_buffer, "gss_release_buffer");
    find(library.delete_sec_context, "gss_delete_sec_context");
    find(library.release_name, "gss_release_name");
    find(library.release_cred, "gss_release_cred");
    find(library.krb5_init_context, "krb5_init_context");
    find(library.krb5_free_context, "krb5_free_context");
    find(library.krb5_get_default_realm, "krb5_get_default_realm");
    find(library.krb5_free_default_realm, "krb5_free_default_realm");
    find(library.krb5_get_host_realm, "krb5_get_host_realm");
    find(library.krb5_free_host_realm, "krb5_free_host_realm");
    if (missing != nullptr) {
        return fail(Errc::unsupported,
                    fmt::format("{}, and {} was not found: install it "
                                "(Debian: libgssapi-krb5-2) or use another mechanism",
                                kLibraryMissing, missing));
    }
    return library;
}

}  // namespace

std::string Library::take(Buffer& buffer) const {
    std::string bytes;
    if (buffer.length > 0) {
        bytes.assign(static_cast<const char*>(buffer.value), buffer.length);
    }
    Code minor = 0;
    release_buffer(&minor, &buffer);
    return bytes;
}

std::unexpected<Error> Library::failure(std::string_view what, Code major, Code minor) const {
    constexpr int kMajorCode = 1;
    constexpr int kMinorCode = 2;
    const auto words = [this](Code code, int kind) {
        Code ignored = 0;
        Code more = 0;
        Buffer text;
        display_status(&ignored, code, kind, nullptr, &more, &text);
        return take(text);
    };
    // The minor code is that of Kerberos, and says more.
    const std::string detail = minor != 0 ? words(minor, kMinorCode) : "";
    const bool says_more = !detail.empty() && detail != "Success";
    return fail(Errc::invalid_argument,
                fmt::format("{}: {}", what, says_more ? detail : words(major, kMajorCode)));
}

std::string Library::realm_of(const std::string& host) const {
    void* context = nullptr;
    if (krb5_init_context(&context) != 0) {
        return {};
    }
    std::string realm;
    char** mapped = nullptr;
    if (!host.empty() && krb5_get_host_realm(context, host.c_str(), &mapped) == 0) {
        realm = *mapped != nullptr ? *mapped : "";
        krb5_free_host_realm(context, mapped);
    }
    char* fallback = nullptr;
    if (realm.empty() && krb5_get_default_realm(context, &fallback) == 0) {
        realm = fallback;
        krb5_free_default_realm(context, fallback);
    }
    krb5_free_context(context);
    return realm;
}

Result<const Library*> load(std::string_view jvm_flags) {
    static const Result<Library> kLibrary = open_library(jvm_flags);
    if (!kLibrary) {
        return fail(kLibrary.error());
    }
    return &*kLibrary;
}

}  // namespace millrace::sasl::gss
