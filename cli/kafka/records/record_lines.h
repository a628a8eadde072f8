// The lines that `millrace consume` prints, and the JSON that `millrace produce` reads. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "console/records/record_forms.h"
#include "lib/kafka/client/producer.h"

namespace millrace::cli {

// Replaces \n, \r, \t, \\ and \xNN in the value of an option. Other backslashes stay.
std::string without_escapes(std::string_view text);

struct RecordLayout {
    struct Piece {
        char field = 0;    // the letter after a percent sign, or none
        std::string text;  // what follows the field
    };
    std::vector<Piece> pieces;  // empty for JSON
    std::string null_text;
    bool is_for_terminal = false;  // the control characters of a record become visible

    // Reads a format such as "%k %s\n". Errors: invalid_argument.
    static Result<std::vector<Piece>> parse(std::string_view format);
    void append(std::string& out, const console::ShownRecord& shown) const;
};

// Reads the JSON of RecordLayout, of the console's export, of rpk and of kcat. A record is one line,
// or the lines from a lone "{" to the "}" with the same indentation. Records may form an array.
class JsonRecordReader {
 public:
    // `is_saved` says that the record has an offset, and so was read from some topic.
    using Send = std::function<Status(kafka::Message, bool is_saved)>;

    explicit JsonRecordReader(Send send) : x_send(std::move(send)) {}

    // Errors begin with "line N". The tag of a message is the number of its first line.
    Status take(std::string_view line, std::uint64_t number);
    Status finish() const;

 private:
    Status read(std::string_view text) const;

    Send x_send;
    std::uint64_t x_first_line = 0;
    bool x_is_in_array = false;
    std::string x_open;     // the lines of a record that is not complete
    std::string x_closing;  // how its last line begins
};

}  // namespace millrace::cli
