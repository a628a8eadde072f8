#include "lib/sasl/jaas.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "lib/base/java_values.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/runtime/file_system.h"

namespace millrace::sasl {
namespace {

constexpr std::uint64_t kFileBytesMax = 16 << 20;
constexpr std::string_view kFileProperty = "java.security.auth.login.config";

// Cuts text into words, quoted strings and the signs { } ; =, as java.io.StreamTokenizer does.
class Scanner {
 public:
    explicit Scanner(std::string_view text) : x_rest(text) { skip_blanks(); }

    bool at_end() const { return x_rest.empty(); }

    // Passes the sign if it comes next.
    bool take(char sign) {
        if (!x_rest.starts_with(sign)) {
            return false;
        }
        x_rest.remove_prefix(1);
        skip_blanks();
        return true;
    }

    // The next word or quoted string. `what` names it in the error.
    Result<std::string> take_text(std::string_view what) {
        if (x_rest.starts_with('"') || x_rest.starts_with('\'')) {
            return take_quoted();
        }
        for (const std::string_view quote : {"“", "”", "„", "‘", "’"}) {
            if (x_rest.starts_with(quote)) {
                return expected(fmt::format("the quote \" in place of the typographic {}", quote));
            }
        }
        std::size_t length = 0;
        while (length < x_rest.size() && blank_length(x_rest.substr(length)) == 0 &&
               !std::string_view("{};=\"'/").contains(x_rest[length])) {
            ++length;
        }
        std::string word(x_rest.substr(0, length));
        if (word.empty()) {
            return expected(what);
        }
        x_rest.remove_prefix(word.size());
        skip_blanks();
        return word;
    }

    std::unexpected<Error> expected(std::string_view what) const {
        return fail(Errc::malformed, fmt::format("line {}: expected {}", x_line, what));
    }

 private:
    // The bytes of the blank that begins the text, or 0. Unlike in Java, no-break and full-width
    // spaces are blanks too: text that is copied from a web page is often indented with them.
    static std::size_t blank_length(std::string_view text) {
        const unicode::Character first = unicode::first_character(text);
        const bool is_blank =
            first.code <= ' ' || unicode::trim_leading_spaces(text.substr(0, first.length)).empty();
        return is_blank ? first.length : 0;
    }

    bool at_octal() const { return !at_end() && x_rest.front() >= '0' && x_rest.front() <= '7'; }

    char next() {
        const char c = x_rest.front();
        x_rest.remove_prefix(1);
        x_line += c == '\n' || (c == '\r' && !x_rest.starts_with('\n')) ? 1 : 0;
        return c;
    }

    void skip_past(std::string_view end) {
        while (!at_end() && !x_rest.starts_with(end)) {
            next();
        }
        for (std::size_t i = 0; i < end.size() && !at_end(); ++i) {
            next();
        }
    }

    // Comments are blanks too. In Java even a single slash begins one.
    void skip_blanks() {
        while (!at_end()) {
            if (x_rest.starts_with("/*")) {
                x_rest.remove_prefix(2);
                skip_past("*/");
            } else if (x_rest.starts_with('/')) {
                x_rest.remove_prefix(std::min(x_rest.size(), x_rest.find_first_of("\r\n")));
            } else if (const std::size_t length = blank_length(x_rest); length > 0) {
                next();
                x_rest.remove_prefix(length - 1);
            } else {
                return;
            }
        }
    }

    // A string ends at its quote or with its line.
    std::string take_quoted() {
        const char quote = next();
        std::string text;
        while (!at_end()) {
            const char c = next();
            if (c == quote || c == '\n' || c == '\r') {
                break;
            }
            text += c == '\\' && !at_end() ? take_escape() : c;
        }
        skip_blanks();
        return text;
    }

    char take_escape() {
        if (at_octal()) {
            const int digits_max = x_rest.front() <= '3' ? 3 : 2;
            int value = 0;
            for (int digits = 0; digits < digits_max && at_octal(); ++digits) {
                value = value * 8 + (next() - '0');
            }
            return static_cast<char>(value);
        }
        const char c = next();
        const std::size_t known = std::string_view("abfnrtv").find(c);
        return known == std::string_view::npos ? c : std::string_view("\a\b\f\n\r\t\v")[known];
    }

    std::string_view x_rest;
    int x_line = 1;
};

Result<JaasEntry> take_entry(Scanner& scanner) {
    constexpr std::array<std::string_view, 4> kFlags{"required", "requisite", "sufficient",
                                                     "optional"};
    constexpr std::string_view kFlag =
        "required, requisite, sufficient or optional after the login module";
    JaasEntry entry;
    entry.login_module = TRY(scanner.take_text("the class name of a login module"));
    const std::string flag = TRY(scanner.take_text(kFlag));
    if (std::ranges::none_of(kFlags,
                             [&](auto known) { return java::equals_ignoring_case(known, flag); })) {
        return scanner.expected(kFlag);
    }
    while (!scanner.take(';')) {
        std::string name = TRY(scanner.take_text("an option, or the ';' that ends the entry"));
        if (!scanner.take('=')) {
            return scanner.expected("'=' after the name of an option");
        }
        entry.options[std::move(name)] = TRY(scanner.take_text("the option's value, in quotes"));
    }
    return entry;
}

std::optional<std::string> property_or_builtin(std::string_view jvm_flags, std::string_view name) {
    if (auto value = system_property(jvm_flags, name)) {
        return value;
    }
    if (name == "/" || name == "file.separator") {
        return "/";
    }
    const char* value = name == "user.home"   ? std::getenv("HOME")
                        : name == "user.name" ? std::getenv("USER")
                        : name == "user.dir"  ? "."
                                              : nullptr;
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

// Replaces each ${name}; nullopt if one has no value. Java leaves ${{…}} alone.
std::optional<std::string> expand(std::string_view text, std::string_view jvm_flags) {
    std::string result;
    while (true) {
        const std::size_t open = text.find("${");
        const std::size_t close = text.find('}', open);
        if (close == std::string_view::npos) {
            return result.append(text);
        }
        const std::string_view name = text.substr(open + 2, close - open - 2);
        if (name.starts_with('{')) {
            result += text.substr(0, close + 1);
        } else if (const auto value = property_or_builtin(jvm_flags, name)) {
            result.append(text.substr(0, open)).append(*value);
        } else {
            return std::nullopt;
        }
        text.remove_prefix(close + 1);
    }
}

Result<std::vector<JaasEntry>> take_section(Scanner& scanner, std::string_view jvm_flags) {
    if (!scanner.take('{')) {
        return scanner.expected("'{' after the name of a section");
    }
    std::vector<JaasEntry> entries;
    while (!scanner.take('}')) {
        entries.push_back(TRY(take_entry(scanner)));
        for (auto& [name, value] : entries.back().options) {
            auto expanded = expand(value, jvm_flags);
            if (!expanded) {
                return scanner.expected(
                    fmt::format("a -D option for the ${{…}} in the value of {}", name));
            }
            value = std::move(*expanded);
        }
    }
    if (!scanner.take(';')) {
        return scanner.expected("';' after the '}' of a section");
    }
    return entries;
}

}  // namespace

std::string_view JaasEntry::short_name() const {
    return std::string_view(login_module).substr(login_module.rfind('.') + 1);
}

std::optional<std::string> JaasEntry::option(std::string_view name) const {
    const auto found = options.find(name);
    return found == options.end() ? std::nullopt : std::optional(found->second);
}

bool JaasEntry::is_set(std::string_view name) const {
    return java::equals_ignoring_case(option(name).value_or(""), "true");
}

std::map<std::string, std::string> JaasEntry::users() const {
    constexpr std::string_view kPrefix = "user_";
    std::map<std::string, std::string> passwords;
    for (const auto& [name, value] : options) {
        if (name.starts_with(kPrefix)) {
            passwords.emplace(name.substr(kPrefix.size()), value);
        }
    }
    return passwords;
}

Result<JaasFile> parse_jaas_file(std::string_view text, std::string_view jvm_flags) {
    const std::string decoded = TRY(decode_saved_text(text));
    Scanner scanner(decoded);
    JaasFile file;
    while (!scanner.at_end()) {
        const std::string name = TRY(scanner.take_text("the name of a section"));
        if (file.contains(name)) {
            return scanner.expected(fmt::format("only one section named {}", name));
        }
        Result<std::vector<JaasEntry>> entries = take_section(scanner, jvm_flags);
        if (!entries) {
            return fail(
                Errc::malformed,
                entries.error().message +
                    (name.starts_with('#') ? "; a comment begins with //, not with #" : ""));
        }
        file[name] = std::move(*entries);
    }
    return file;
}

Result<JaasEntry> parse_jaas_entry(std::string_view text) {
    Scanner scanner(text);
    JaasEntry entry = TRY(take_entry(scanner));
    if (!scanner.at_end()) {
        return scanner.expected("nothing after the ';': there is room for one login module");
    }
    return entry;
}

Result<JaasFile> load_jaas_file(runtime::FileSystem& files, std::string_view jvm_flags) {
    const std::optional<std::string> location = system_property(jvm_flags, kFileProperty);
    if (!location) {
        return JaasFile{};
    }
    // A second '=' tells Java to read this file alone, and the path may be a URL.
    std::string_view path = *location;
    for (const std::string_view prefix : {"=", "file://", "file:"}) {
        path.remove_prefix(path.starts_with(prefix) ? prefix.size() : 0);
    }
    const Result<Bytes> text = files.read_file(std::string(path), kFileBytesMax);
    return with_context(fmt::format("-D{}={}", kFileProperty, path),
                        text ? parse_jaas_file(as_text(*text), jvm_flags) : fail(text.error()));
}

std::optional<std::string> system_property(std::string_view jvm_flags, std::string_view name) {
    const std::string prefix = fmt::format("-D{}=", name);
    std::optional<std::string> value;
    for (const std::string& word : words_of(jvm_flags, " \t\r\n")) {
        if (word.starts_with(prefix)) {
            value = word.substr(prefix.size());
        }
    }
    return value;
}

}  // namespace millrace::sasl
