// Regular expressions as java.util.regex.Pattern of Java 17 reads them, matched by PCRE2 with a bound on the work.
//
// The two dialects are nearly one. What differs is translated (classes within classes and their intersections, \p{Lower} and
// its kind, \uFFFF, the flags d, u and U) or refused as Java refuses it (a lone '{', escapes and groups of Perl alone).
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::kafka {

class JavaPattern {
 public:
    // Errors: invalid_argument, with what is wrong and where.
    static Result<JavaPattern> compile(std::string_view expression);

    // Matcher.matches(): the whole text. Errors: too_large, when the expression takes too many steps on this text.
    Result<bool> matches(std::string_view text) const;

    enum class Case { kept, lower, upper };
    // Matcher.replaceAll(), and then the case of the whole result. As in Kafka's rules for principals, a reference to a group that
    // does not exist stays as it stands. Errors: invalid_argument, also for too many steps and for a result above 16 KiB.
    Result<std::string> replace_all(std::string_view text, std::string_view replacement,
                                    Case letters = Case::kept) const;

 private:
    explicit JavaPattern(std::shared_ptr<const void> code) : x_code(std::move(code)) {}

    std::shared_ptr<const void> x_code;
};

// String.split(): the pieces between the matches, without empty ones at the end. Empty matches do not split. Errors: invalid_argument,
// also for a text that is not UTF-8.
Result<std::vector<std::string_view>> java_split(std::string_view text,
                                                 std::string_view expression);

// A topic filter of Kafka's tools: an expression in which a comma means "or", without blanks and without quotes at its ends.
// Errors: invalid_argument, in Kafka's words.
Result<JavaPattern> topic_filter(std::string_view text);

}  // namespace millrace::kafka
