// The rights of a file that takes the content of another one, which may hold passwords.
#pragma once

#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// Gives the file the mode of the model, writable by its owner, and the model's owner and group as far as this process may. Nothing
// happens without a model, or in a simulation. Errors: io_error.
Status copy_rights(const std::string& model, const File& file);

}  // namespace millrace::runtime
