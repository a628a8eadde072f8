// The functions of MIT Kerberos that GSSAPI needs, found with dlopen. The types are those of
// RFC 2744 and are declared here, so that neither a build nor a start needs Kerberos installed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::sasl::gss {

// Begins the error for a missing library. The operator finds it in the output of a configuration check.
inline constexpr std::string_view kLibraryMissing = "GSSAPI needs MIT Kerberos";

using Code = std::uint32_t;
inline constexpr Code kComplete = 0;
inline constexpr Code kContinueNeeded = 1;

struct Buffer {
    std::size_t length = 0;
    const void* value = nullptr;
};
struct Oid {
    std::uint32_t length = 0;
    const void* elements = nullptr;
};
struct OidSet {
    std::size_t count = 0;
    const Oid* elements = nullptr;
};
struct StoreElement {
    const char* key = nullptr;
    const char* value = nullptr;
};
struct Store {
    std::uint32_t count = 0;
    const StoreElement* elements = nullptr;
};

// Names, credentials and contexts are opaque pointers. Members are named as the C functions are,
// without "gss_".
struct Library {
    using Release = Code (*)(Code*, void**);

    Code (*import_name)(Code*, const Buffer*, const Oid*, void**);
    Code (*display_name)(Code*, void*, Buffer*, Oid**);
    Code (*acquire_cred_from)(Code*, void*, Code, const OidSet*, int, const Store*, void**,
                              OidSet**, Code*);
    Code (*inquire_cred)(Code*, void*, void**, Code*, int*, OidSet**);
    Code (*init_sec_context)(Code*, void*, void**, void*, const Oid*, Code, Code, void*,
                             const Buffer*, Oid**, Buffer*, Code*, Code*);
    Code (*accept_sec_context)(Code*, void**, void*, const Buffer*, void*, void**, Oid**, Buffer*,
                               Code*, Code*, void**);
    Code (*wrap)(Code*, void*, int, Code, const Buffer*, int*, Buffer*);
    Code (*unwrap)(Code*, void*, const Buffer*, Buffer*, int*, Code*);
    Code (*display_status)(Code*, Code, int, const Oid*, Code*, Buffer*);
    Code (*release_buffer)(Code*, Buffer*);
    Code (*delete_sec_context)(Code*, void**, Buffer*);
    Release release_name;
    Release release_cred;

    std::int32_t (*krb5_init_context)(void**);
    void (*krb5_free_context)(void*);
    std::int32_t (*krb5_get_default_realm)(void*, char**);
    void (*krb5_free_default_realm)(void*, char*);
    std::int32_t (*krb5_get_host_realm)(void*, const char*, char***);
    std::int32_t (*krb5_free_host_realm)(void*, char* const*);

    // Copies a buffer that the library has filled, and frees it.
    std::string take(Buffer& buffer) const;
    // "what: the library's words for the codes".
    std::unexpected<Error> failure(std::string_view what, Code major, Code minor) const;
    // The realm of the host by [domain_realm] of krb5.conf, else the default realm, else empty.
    std::string realm_of(const std::string& host) const;
};

// Loads the library once. -Djava.security.krb5.conf in `jvm_flags` becomes KRB5_CONFIG of the
// process, so the first call belongs to its start. Errors: unsupported.
Result<const Library*> load(std::string_view jvm_flags);

}  // namespace millrace::sasl::gss
