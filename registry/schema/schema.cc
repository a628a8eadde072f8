#include "registry/schema/schema.h"

namespace millrace::registry {

std::string Incompatibility::to_string() const {
    return (place.empty() ? "" : place + ": ") + message + " (" + rule + ")";
}

}  // namespace millrace::registry
