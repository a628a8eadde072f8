#include "lib/sasl/jvm_flags.h"

#include <cstdlib>

namespace millrace::sasl {

std::string kafka_jvm_flags() {
    std::string flags;
    for (const char* name :
         {"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS",
          "KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "EXTRA_ARGS", "_JAVA_OPTIONS"}) {
        if (const char* value = std::getenv(name)) {
            flags.append(value).push_back(' ');
        }
    }
    return flags;
}

}  // namespace millrace::sasl
