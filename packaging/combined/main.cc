// Runs the broker, the operator or the command line, depending on the name of the file that was executed.
#include <sys/auxv.h>

#include <filesystem>
#include <string>
#include <system_error>

// CMakeLists.txt gives these names to the main functions of the three programs.
extern "C" {
int millrace_broker_main(int argc, char** argv);
int millrace_operator_main(int argc, char** argv);
int millrace_main(int argc, char** argv);
}

namespace {

// argv[0] would not do: the start scripts set it to the name of a Java class. Symbolic links are resolved, and /proc is not needed.
std::string executed_file_name() {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the auxiliary vector holds pointers as integers.
    const std::filesystem::path given(reinterpret_cast<const char*>(getauxval(AT_EXECFN)));
    std::error_code error;
    const std::filesystem::path resolved = std::filesystem::canonical(given, error);
    return (error ? given : resolved).filename().string();
}

}  // namespace

int main(int argc, char** argv) {
    const std::string name = executed_file_name();
    if (name.starts_with("millrace-broker")) {
        return millrace_broker_main(argc, argv);
    }
    if (name.starts_with("millrace-operator")) {
        return millrace_operator_main(argc, argv);
    }
    return millrace_main(argc, argv);
}
