// Runs the broker, the operator or the command line, depending on the name of the file that was executed.
#include <jemalloc/jemalloc.h>
#include <sys/auxv.h>

#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>

// CMakeLists.txt gives these names to the main functions of the three programs.
extern "C" {
int millrace_broker_main(int argc, char** argv);
int millrace_operator_main(int argc, char** argv);
int millrace_main(int argc, char** argv);
}

namespace {

const char* executed_path() {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the auxiliary vector holds pointers as integers.
    return reinterpret_cast<const char*>(getauxval(AT_EXECFN));
}

// The operator's settings of jemalloc would make all threads of a broker share one lock. jemalloc
// reads them when the first library allocates, so this runs before that and must not allocate.
void choose_allocator_settings() {
    if (!std::string_view(executed_path()).ends_with("millrace-operator")) {
        malloc_conf = nullptr;
    }
}
[[gnu::section(".preinit_array"),
  gnu::used]] void (*const kBeforeLibraries)() = choose_allocator_settings;

// argv[0] would not do: the start scripts set it to the name of a Java class. Symbolic links are resolved, and /proc is not needed.
std::string executed_file_name() {
    const std::filesystem::path given(executed_path());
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
