#include "console/secrets.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "lib/base/json.h"
#include "lib/base/text.h"

namespace millrace::console {
namespace {

using nlohmann::json;

// A parsed document takes many times the memory of its text.
constexpr std::size_t kScreenedJsonBytesMax = 256 << 10;

// These count wherever they stand.
constexpr auto kSecretStems = std::to_array<std::string_view>(
    {"password", "passwd", "passphrase", "credential", "scramsha", "jaas", "authorization",
     "privatekey", "keystorekey", "apikey", "accesskey", "storedkey", "serverkey", "authuserinfo",
     "superdigest"});
// These are short enough to occur by chance, as in "tokenizer" or "ship to Kenya".
constexpr auto kSecretWords = std::to_array<std::string_view>({"secret", "token", "pwd", "hmac"});
constexpr auto kHarmlessStems = std::to_array<std::string_view>(
    {"tokeniz", "tokenis", "tokenfilter", "tokenlength", "tokencount", "secretar"});

bool is_upper_letter(char c) {
    return c >= 'A' && c <= 'Z';
}

bool is_lower_letter(char c) {
    return c >= 'a' && c <= 'z';
}

// A text in lower case and without separators, so that "API_KEY", "api.key" and "apiKey" are equal.
class Words {
 public:
    explicit Words(std::string_view given) {
        // Zero bytes are left out, so that the words are found in UTF-16.
        std::string text(given);
        std::erase(text, '\0');
        for (std::size_t i = 0; i < text.size(); ++i) {
            if (!std::string_view("._- ").contains(text[i])) {
                x_letters += text[i];
                x_starts.push_back(starts_word(text, i));
            }
        }
        x_letters = lower_case(x_letters);
        x_starts.push_back(true);
    }

    bool has_stem(std::string_view stem) const { return x_letters.contains(stem); }

    // A match that spans words counts only if it begins and ends with them.
    bool has_word(std::string_view word) const {
        for (std::size_t at = x_letters.find(word); at != std::string::npos;
             at = x_letters.find(word, at + 1)) {
            const std::size_t end = at + word.size();
            bool spans_words = false;
            for (std::size_t i = at + 1; i < end; ++i) {
                spans_words |= x_starts[i];
            }
            const std::string_view rest = std::string_view(x_letters).substr(at);
            const bool is_harmless = std::ranges::any_of(
                kHarmlessStems, [rest](auto stem) { return rest.starts_with(stem); });
            if (!is_harmless && (!spans_words || (x_starts[at] && x_starts[end]))) {
                return true;
            }
        }
        return false;
    }

 private:
    static bool starts_word(std::string_view text, std::size_t i) {
        const char before = i == 0 ? ' ' : text[i - 1];
        if (is_upper_letter(text[i])) {
            return !is_upper_letter(before) ||
                   (i + 1 < text.size() && is_lower_letter(text[i + 1]));
        }
        return !is_lower_letter(text[i]) || !(is_lower_letter(before) || is_upper_letter(before));
    }

    std::string x_letters;
    std::vector<bool> x_starts;  // for each letter and for the end: whether a word begins there
};

// Whether the text has a URL such as "postgres://user:password@host".
bool has_url_password(std::string_view text) {
    for (std::size_t at = text.find("://"); at != std::string_view::npos;
         at = text.find("://", at + 1)) {
        const std::size_t begin = at + 3;
        const std::string_view host =
            text.substr(begin, text.find_first_of("/ \"\n", begin) - begin);
        if (host.contains('@') && host.find(':') < host.rfind('@')) {
            return true;
        }
    }
    return false;
}

// Whether the text has a secret that its form gives away, such as a JWT or a signed URL.
bool has_secret_form(std::string_view text) {
    constexpr std::array kMarks{"Bearer ", "eyJhbGci", "?sig=", "&sig=", "Signature="};
    return has_url_password(text) ||
           std::ranges::any_of(kMarks, [text](const char* mark) { return text.contains(mark); });
}

// The date and time with which a line of a log begins.
std::string_view leading_time(std::string_view line) {
    const std::string_view start = line.substr(0, line.find_first_not_of("0123456789-:.,+TZ[] "));
    return std::ranges::count(start, ':') >= 2 ? start : "";
}

// A key cannot be replaced, so an object with a secret in one of its keys is hidden as a whole.
bool is_hidden_whole(const json& value) {
    if (!value.is_object()) {
        return value.is_string() && embeds_secret(value.get_ref<const std::string&>());
    }
    for (auto field = value.begin(); field != value.end(); ++field) {
        const std::string& key = field.key();
        const bool assigns = key.contains('=') || key.contains(':');
        if (has_url_password(key) || (assigns && embeds_secret(key) &&
                                      names_secret(key.substr(0, key.find_last_of("=: "))))) {
            return true;
        }
    }
    return false;
}

// Whether an element of an array announces a secret, as in ["--password", "..."].
bool names_next_secret(const json& element) {
    const auto* const text = element.get_ptr<const std::string*>();
    if (text == nullptr) {
        return false;
    }
    const std::string_view words(text->data(), text->find_last_not_of(" =:") + 1);
    return names_secret(words.substr(words.find_last_of("=:") + 1));
}

// Returns whether it has replaced anything. read_json limits the depth of the recursion.
bool hide_in(json& value) {
    if (is_hidden_whole(value)) {
        value = kHidden;
        return true;
    }
    if (!value.is_structured()) {
        return false;
    }
    // A setting may also have the form {"name": "password", "value": "..."}.
    const bool is_secret_entry = std::any_of(value.begin(), value.end(), [](const json& field) {
        return field.is_string() && names_secret(field.get_ref<const std::string&>());
    });
    bool has_changed = false;
    bool follows_name = false;
    for (auto field = value.begin(); field != value.end(); ++field) {
        const bool is_secret =
            value.is_array() ? std::exchange(follows_name, names_next_secret(*field))
                             : names_secret(field.key()) ||
                                   (is_secret_entry && lower_case(field.key()).ends_with("value"));
        if (is_secret) {
            *field = kHidden;
        }
        has_changed |= is_secret || hide_in(*field);
    }
    return has_changed;
}

// Kafka's own znodes are named after topics, users and groups, which may have any name.
bool is_secret_path(std::string_view path) {
    for (const char* const parent :
         {"/brokers/topics/", "/config/topics/", "/config/groups/", "/kafka-acl"}) {
        path = path.substr(0, path.find(parent));
    }
    return std::ranges::any_of(split_text(path, '/'), names_secret);
}

}  // namespace

bool names_secret(std::string_view name) {
    const Words words(name);
    return std::ranges::any_of(kSecretStems, [&](auto stem) { return words.has_stem(stem); }) ||
           std::ranges::any_of(kSecretWords, [&](auto word) { return words.has_word(word); });
}

bool embeds_secret(std::string_view value) {
    // The name of a listener, as in "SCRAM_SHA_512://host:9092", is followed by no secret.
    const std::size_t separator = value.find_first_of("=:< ");
    const bool has_separator = separator != std::string_view::npos;
    const bool is_endpoint =
        has_separator && value.substr(separator).starts_with("://") &&
        value.find_first_of("/?=; \n", separator + 3) == std::string_view::npos;
    const bool assigns = has_separator && !is_endpoint;
    return has_secret_form(value) || (assigns && names_secret(value));
}

std::optional<std::string> screen_znode(std::string_view path, std::string_view data) {
    if (!data.empty() && is_secret_path(path)) {
        return std::nullopt;
    }
    const bool is_suspect = names_secret(data) || has_url_password(data);
    // An escape in JSON can spell a word or a URL that the raw text does not show.
    if (!is_suspect && !data.contains('\\')) {
        return std::string(data);
    }
    json document = data.size() <= kScreenedJsonBytesMax ? json_or_null(data) : json();
    if (!document.is_structured()) {
        return is_suspect ? std::nullopt : std::optional(std::string(data));
    }
    // The original text of a suspect document may have a duplicate key that the parser dropped.
    if (!hide_in(document) && !is_suspect) {
        return std::string(data);
    }
    // The reader of JSON stops at a zero byte, so the document lacks the data that follows one.
    const bool is_whole = !trim_text(data, std::string_view("\0", 1)).contains('\0');
    return is_whole ? std::optional(document.dump()) : std::nullopt;
}

std::string screen_lines(std::string_view text) {
    std::string shown;
    // The tail of a log may begin within a key.
    bool is_in_key = text.find("-----END") < text.find("-----BEGIN");
    bool is_continued = false;
    for (const std::string_view line : split_text(trim_text(text, "\n"), '\n')) {
        json document = line.starts_with('{') ? json_or_null(line) : json();
        if (document.is_object()) {
            (void)hide_in(document);
            shown += document.dump() + "\n";
            continue;
        }
        is_in_key |= line.contains("-----BEGIN");
        const bool is_hidden =
            is_in_key || is_continued || names_secret(line) || has_secret_form(line);
        shown += is_hidden && !is_continued ? leading_time(line) : "";
        shown.append(is_hidden ? kHidden : line).push_back('\n');
        is_in_key &= !line.contains("-----END");
        const std::string_view bare = trim_text(line, " \r");
        is_continued = is_hidden && bare.find_last_of("\\:=") + 1 == bare.size();
    }
    return shown;
}

std::string screen_acl_id(std::string_view scheme, std::string_view id) {
    if (scheme != "digest") {
        return std::string(id);
    }
    return std::string(id.substr(0, id.find(':') + 1)).append(kHidden);
}

}  // namespace millrace::console
