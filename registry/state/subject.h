// Names of subjects. One in another context than the default is written :.context:name.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace millrace::registry {

inline constexpr std::string_view kDefaultContext = ".";
inline constexpr std::size_t kSubjectBytesMax = 1024;

// The context, which begins with a dot.
std::string_view context_of(std::string_view subject);
// The subject without its context. It is empty if the subject stands for a whole context.
std::string_view name_in_context(std::string_view subject);
// The one spelling that the state uses. A subject that names a context itself keeps it.
std::string qualified(std::string_view context, std::string_view subject);
// The prefix ":*:" stands for every context.
bool has_prefix(std::string_view subject, std::string_view prefix);
// The topic whose ACLs decide about the subject.
std::string topic_of(std::string_view subject);

}  // namespace millrace::registry
