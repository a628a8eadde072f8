// One request to the API: its parameters, and the common forms of its answer.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::console {

// A number that is not known. It becomes null in an answer.
inline constexpr std::int64_t kUnknown = -1;

// Why there is no answer. The page shows the message in the place of the data.
struct Trouble {
    enum Kind {
        unreachable,
        denied,
        not_found,
        not_configured,
        invalid,
        busy,
        failed,
        unconfirmed
    };

    Kind kind = failed;
    std::string message;          // complete sentences; empty if there is no trouble
    bool may_have_acted = false;  // the request may have taken effect in spite of the error
    bool lacks_right = false;     // an ACL of the cluster forbids the request

    explicit operator bool() const { return !message.empty(); }
};

// What a call changes, for the log.
struct Subject {
    std::string text;
    bool has_secret = false;  // the change has one, which `text` leaves out
};

// An entry of a list before it is searched, sorted and paged.
struct Row {
    std::string_view name;        // what the search looks at
    const void* item = nullptr;   // for the function that renders the row
    std::int32_t partition = -1;  // if there is one, the search looks at "name-partition"
    double rank = 0;              // the sort key; rows of equal rank keep their order
    std::size_t place = 0;        // set while sorting

    template <class Item>
    const Item& as() const {
        return *static_cast<const Item*>(item);
    }
};

// A field of a JSON object. It refers to its value, so it lives only within one expression. This
// compiles to much less code than nlohmann's initializer lists.
class Field {
 public:
    Field(const char* name, const nlohmann::json& value);
    Field(const char* name, const std::string& value);
    Field(const char* name, std::string_view value);
    Field(const char* name, const char* value);
    Field(const char* name, const std::optional<std::string>& value);
    Field(const char* name, const std::vector<std::int32_t>& value);
    Field(const char* name, bool value);
    // Negative numbers become null.
    Field(const char* name, std::int32_t value);
    Field(const char* name, std::int64_t value);
    Field(const char* name, std::size_t value);
    Field(const char* name, double value);
    Field(const char* name, const std::vector<double>& value);

 private:
    friend nlohmann::json object(std::initializer_list<Field> fields);
    enum class Type { null, json, text, ids, flag, integer, real, series };

    nlohmann::json value() const;

    const char* x_name;
    Type x_type;
    const void* x_address = nullptr;
    std::string_view x_text;
    std::int64_t x_integer = 0;
    double x_real = 0;
};
nlohmann::json object(std::initializer_list<Field> fields);

// Bytes as text if they are UTF-8 with few control characters, and otherwise as hexadecimal digits.
nlohmann::json bytes_json(std::optional<BytesView> bytes, std::size_t bytes_max,
                          bool as_hex = false);
// The body of an answer that has no data.
std::string trouble_body(const Trouble& trouble);
// `lowered` is in lower case.
bool contains_ignoring_case(std::string_view text, std::string_view lowered);

class Call {
 public:
    static constexpr std::int64_t kPageSize = 50;
    static constexpr std::int64_t kPageSizeMax = 500;
    using Query = std::map<std::string, std::string>;
    using Send = std::function<void(std::string body)>;
    using Witness = std::function<void(const Subject&, const Trouble&)>;

    Call(Query query, Send send);
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;
    ~Call();

    // Reports a parameter that must be a number and is not.
    Trouble check() const;
    bool has(const char* name) const;
    // The empty text if the parameter is absent.
    const std::string& text(const char* name) const;
    std::int64_t number(const char* name, std::int64_t otherwise = kUnknown) const;
    // The parameter `sort` without its sign.
    std::string_view sort_field() const;

    // Leaves the rows of the requested page, and returns how many match the search.
    std::size_t select(std::vector<Row>& rows) const;
    nlohmann::json page_of(std::size_t total, nlohmann::json items) const;
    // Both steps together.
    nlohmann::json page(std::vector<Row> rows,
                        const std::function<nlohmann::json(const Row&)>& render) const;

    // The witness learns how the call has ended, also if it is destroyed without an answer.
    void report_to(Witness witness) { x_witness = std::move(witness); }
    Subject& subject() { return x_subject; }

    // Adds a sentence about a part of the answer that is missing. An empty one is ignored.
    void warn(const std::string& sentence);
    // Only the first of these calls has an effect.
    void answer(std::initializer_list<Field> fields);
    void fail(const Trouble& trouble);
    void fail(Trouble::Kind kind, std::string message) { fail({kind, std::move(message)}); }

 private:
    void report(const Trouble& trouble);

    Query x_query;
    Send x_send;
    Witness x_witness;
    Subject x_subject;
    std::vector<std::string> x_warnings;
};
using CallPtr = std::shared_ptr<Call>;

}  // namespace millrace::console
