#include "cli/frame/port_user.h"

#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

// Sockets that listen on the port, as the links in /proc/<pid>/fd name them: "socket:[31337]".
std::set<std::string> listening_sockets(std::uint16_t port) {
    std::set<std::string> sockets;
    const std::string port_suffix = fmt::format(":{:04X}", port);
    for (const char* const table : {"/proc/self/net/tcp", "/proc/self/net/tcp6"}) {
        std::ifstream file(table);
        for (std::string line; std::getline(file, line);) {
            // Columns: number, local address, peer, state, queues, timers, retransmissions, user, time-out, inode.
            std::istringstream columns(line);
            std::string skipped;
            std::string local;
            std::string state;
            std::string inode;
            columns >> skipped >> local >> skipped >> state >> skipped >> skipped >> skipped >>
                skipped >> skipped >> inode;
            constexpr std::string_view kListening = "0A";
            if (local.ends_with(port_suffix) && state == kListening) {
                sockets.insert(fmt::format("socket:[{}]", inode));
            }
        }
    }
    return sockets;
}

bool holds_one_of(const fs::path& process, const std::set<std::string>& sockets) {
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(process / "fd", error)) {
        if (sockets.contains(fs::read_symlink(entry.path(), error).string())) {
            return true;
        }
    }
    return false;
}

}  // namespace

std::string port_user(std::uint16_t port) {
    const std::set<std::string> sockets = listening_sockets(port);
    if (sockets.empty()) {
        return "";
    }
    std::error_code error;
    for (const auto& entry : fs::directory_iterator("/proc", error)) {
        const std::string name = entry.path().filename().string();
        const bool is_process = name.find_first_not_of("0123456789") == std::string::npos;
        if (is_process && holds_one_of(entry.path(), sockets)) {
            std::ifstream file(entry.path() / "comm");
            std::string program;
            std::getline(file, program);
            // The kernel cuts the name after 15 bytes; the link to the program has all of it.
            const std::string path = fs::read_symlink(entry.path() / "exe", error).filename();
            return fmt::format("{} (process {})", path.starts_with(program) ? path : program, name);
        }
    }
    return "another program";
}

}  // namespace millrace::cli
