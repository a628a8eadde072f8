// The rights of a file that takes the content of another one, which may hold passwords.
#pragma once

#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// Gives the file the mode of the model, writable by its owner, and the model's owner and group as far as this process may. Nothing
// happens without a model, or in a simulation. Errors: io_error.
// A model that is a directory gives its mode without the permission to execute.
Status copy_rights(const std::string& model, const File& file);

// The same for a directory, whose model is a directory too. `inside` is any open file in it, and tells whether this is a simulation.
Status copy_directory_rights(const std::string& model, const std::string& directory,
                             const File& inside);

// Gives a file exactly the mode of the model, if that is a regular file. Errors: io_error.
Status copy_mode(const std::string& model, const std::string& path);

}  // namespace millrace::runtime
