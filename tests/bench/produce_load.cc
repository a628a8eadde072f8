// Sends prebuilt requests from one thread, so that the processors are left to the brokers. They are
// Produce requests of version 7 or OffsetCommit requests of version 2, and come from the standard
// input: for each connection a port and a size as big-endian int32, and then that many bytes of
// frames. Each connection repeats its frames. If it has a single batch with a producer id, that
// batch gets the next sequence number each time.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/wire/crc32c.h"

namespace {

constexpr std::string_view kUsage =
    R"(usage: produce_load SECONDS LEAD_IN IN_FLIGHT RATE REQUESTS < FRAMES
  LEAD_IN    the first seconds, whose requests are left out of the latencies
  IN_FLIGHT  requests that each connection may have outstanding
  RATE       requests per second of all connections together; 0 sends as fast as possible
  REQUESTS   stops early after this many requests; 0 sets no limit
At a fixed rate, a latency counts from the time at which the request was due. Prints JSON,
which has the p99 of each window of 4 s too.
)";

constexpr double kResponseTimeoutSeconds = 120;
constexpr double kWindowSeconds = 4;
constexpr std::size_t kProduce = 0;
// Positions in a record batch.
constexpr std::size_t kChecksumAt = 17;
constexpr std::size_t kCheckedFrom = 21;
constexpr std::size_t kProducerIdAt = 43;
constexpr std::size_t kSequenceAt = 53;
constexpr std::size_t kCountAt = 57;

[[noreturn]] void fail(std::string_view why) {
    fmt::print(stderr, "produce_load: {}\n", why);
    std::exit(1);
}

[[noreturn]] void fail_with_errno(std::string_view what) {
    fail(fmt::format("{}: {}", what, std::strerror(errno)));
}

double seconds_on(clockid_t clock) {
    timespec time{};
    ::clock_gettime(clock, &time);
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

double now() {
    return seconds_on(CLOCK_MONOTONIC);
}

std::string_view take(std::string_view& bytes, std::size_t size) {
    if (size > bytes.size()) {
        fail("a frame is truncated");
    }
    const std::string_view front = bytes.substr(0, size);
    bytes.remove_prefix(size);
    return front;
}

std::size_t take_number(std::string_view& bytes, std::size_t size) {
    std::size_t number = 0;
    for (const char byte : take(bytes, size)) {
        number = number << 8U | static_cast<unsigned char>(byte);
    }
    return number;
}

// The size of the first frame, including its length field.
std::size_t frame_size(std::string_view bytes) {
    return 4 + take_number(bytes, 4);
}

std::size_t number_at(std::string_view bytes, std::size_t position, std::size_t size) {
    take(bytes, position);
    return take_number(bytes, size);
}

void put_int32(std::string& bytes, std::size_t position, std::size_t number) {
    for (std::size_t i = 0; i < 4; ++i) {
        bytes.at(position + i) = static_cast<char>(number >> (24 - 8 * i));
    }
}

// Where the batch starts, if the frames are one Produce request with one batch that has a producer id.
std::optional<std::size_t> find_idempotent_batch(std::string_view frames) {
    std::string_view rest = frames;
    take(rest, 12);                    // length, key, version and correlation id
    take(rest, take_number(rest, 2));  // client id
    take(rest, 12);                    // no transactional id, acks, time-out and number of topics
    take(rest, take_number(rest, 2));  // topic
    take(rest, 8);                     // number of partitions and partition
    const std::size_t size = take_number(rest, 4);
    const bool is_found = size == rest.size() && number_at(rest, kProducerIdAt, 1) < 0x80;
    return is_found ? std::optional(frames.size() - size) : std::nullopt;
}

void check_response(std::string_view frame, bool is_produce) {
    take(frame, 8);  // length and correlation id
    for (std::size_t topics = take_number(frame, 4); topics > 0; --topics) {
        const std::string_view topic = take(frame, take_number(frame, 2));
        for (std::size_t partitions = take_number(frame, 4); partitions > 0; --partitions) {
            const std::size_t partition = take_number(frame, 4);
            if (const auto error = static_cast<std::int16_t>(take_number(frame, 2)); error != 0) {
                fail(fmt::format("{}-{} answered with error {}", topic, partition, error));
            }
            take(frame, is_produce ? 24 : 0);  // base offset, append time and log start offset
        }
    }
}

struct Sample {
    double due = 0;
    double answered = 0;
};

class Connection {
 public:
    Connection(std::uint16_t port, std::string_view frames)
        : x_socket(::socket(AF_INET, SOCK_STREAM, 0)),
          x_frames(frames),
          x_is_produce(number_at(frames, 4, 2) == kProduce),
          x_idempotent_batch(x_is_produce ? find_idempotent_batch(frames) : std::nullopt) {
        const sockaddr_in address{.sin_family = AF_INET,
                                  .sin_port = htons(port),
                                  .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
        if (::connect(x_socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
            fail_with_errno(fmt::format("cannot connect to port {}", port));
        }
        const int on = 1;
        ::setsockopt(x_socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }

    std::size_t begun() const { return x_begun; }
    std::size_t in_flight() const { return x_due_times.size(); }
    bool is_sending() const { return !x_unsent.empty(); }
    // The kernel's work grows with the sockets that are polled, so idle ones are left out.
    pollfd interest() const {
        return {.fd = in_flight() > 0 ? x_socket : -1,
                .events = static_cast<short>(POLLIN | (is_sending() ? POLLOUT : 0))};
    }

    void begin_request(double due) {
        if (x_next_frames.empty()) {
            x_next_frames = x_frames;
        }
        if (x_idempotent_batch) {
            number_batch(*x_idempotent_batch);
        }
        x_unsent = take(x_next_frames, frame_size(x_next_frames));
        x_due_times.push_back(due);
        ++x_begun;
        send();
    }

    void send() {
        const ssize_t sent =
            ::send(x_socket, x_unsent.data(), x_unsent.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) {
            fail_with_errno("cannot send");
        }
        x_unsent.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
    }

    // Appends a sample for each request that has been answered.
    void receive(std::vector<Sample>& samples) {
        std::array<char, 65536> buffer;
        const ssize_t size = ::recv(x_socket, buffer.data(), buffer.size(), 0);
        if (size <= 0) {
            fail("the broker closed the connection");
        }
        x_input.append(buffer.data(), static_cast<std::size_t>(size));
        const double received = now();
        std::string_view rest = x_input;
        while (rest.size() >= 4 && rest.size() >= frame_size(rest)) {
            if (x_due_times.empty()) {
                fail("the broker sent a response without a request");
            }
            check_response(take(rest, frame_size(rest)), x_is_produce);
            samples.push_back({x_due_times.front(), received});
            x_due_times.pop_front();
        }
        x_input.erase(0, x_input.size() - rest.size());
    }

 private:
    void number_batch(std::size_t at) {
        put_int32(x_frames, at + kSequenceAt, x_begun * number_at(x_frames, at + kCountAt, 4));
        const std::string_view checked = std::string_view(x_frames).substr(at + kCheckedFrom);
        put_int32(x_frames, at + kChecksumAt, millrace::wire::crc32c(millrace::as_bytes(checked)));
    }

    int x_socket;
    std::string x_frames;
    bool x_is_produce;
    std::optional<std::size_t> x_idempotent_batch;
    std::string_view x_next_frames;
    std::string_view x_unsent;
    std::size_t x_begun = 0;
    std::deque<double> x_due_times;
    std::string x_input;
};

struct Settings {
    double seconds = 0;
    double lead_in = 0;
    std::size_t in_flight = 1;
    double rate = 0;
    std::size_t requests = 0;
};

double percentile(const std::vector<double>& sorted, std::size_t per_mille) {
    return sorted[std::min(sorted.size() * per_mille / 1000, sorted.size() - 1)];
}

class Load {
 public:
    Load(const Settings& settings, std::string_view input) : x_settings(settings) {
        while (!input.empty()) {
            const auto port = static_cast<std::uint16_t>(take_number(input, 4));
            x_connections.emplace_back(port, take(input, take_number(input, 4)));
        }
    }

    void run() {
        const double cpu_before = seconds_on(CLOCK_PROCESS_CPUTIME_ID);
        x_began = now();
        while (true) {
            const std::optional<double> next_due = send_due_requests();
            if (!next_due && x_samples.size() == x_begun) {
                break;
            }
            wait_and_receive(next_due);
        }
        report(now() - x_began, seconds_on(CLOCK_PROCESS_CPUTIME_ID) - cpu_before);
    }

 private:
    // At a fixed rate the connections take turns, at equal intervals.
    double scheduled_time(std::size_t connection, std::size_t request) const {
        return x_began +
               static_cast<double>(request * x_connections.size() + connection) / x_settings.rate;
    }

    // Returns the time at which a connection that has room will have its next request.
    std::optional<double> send_due_requests() {
        const double end = x_began + x_settings.seconds;
        std::optional<double> next_due;
        for (std::size_t i = 0; i < x_connections.size(); ++i) {
            Connection& connection = x_connections[i];
            while (!connection.is_sending() && connection.in_flight() < x_settings.in_flight &&
                   (x_settings.requests == 0 || x_begun < x_settings.requests)) {
                const double time = now();
                const double due =
                    x_settings.rate > 0 ? scheduled_time(i, connection.begun()) : time;
                // A broker that falls behind gets as much time again to catch up.
                if (x_begun > 0 && (due >= end || time >= end + x_settings.seconds)) {
                    break;
                }
                if (due > time) {
                    next_due = std::min(next_due.value_or(due), due);
                    break;
                }
                connection.begin_request(due);
                ++x_begun;
            }
        }
        return next_due;
    }

    void wait_and_receive(std::optional<double> until) {
        x_interests.clear();
        for (const Connection& connection : x_connections) {
            x_interests.push_back(connection.interest());
        }
        const double seconds = until ? std::max(*until - now(), 0.0) : kResponseTimeoutSeconds;
        const auto nanos = static_cast<std::int64_t>(seconds * 1e9);
        const timespec timeout{.tv_sec = nanos / 1'000'000'000, .tv_nsec = nanos % 1'000'000'000};
        if (::ppoll(x_interests.data(), x_interests.size(), &timeout, nullptr) == 0 && !until) {
            fail(fmt::format("no response for {} s", kResponseTimeoutSeconds));
        }
        for (std::size_t i = 0; i < x_connections.size(); ++i) {
            if ((x_interests[i].revents & POLLOUT) != 0) {
                x_connections[i].send();
            }
            if ((x_interests[i].revents & ~POLLOUT) != 0) {
                x_connections[i].receive(x_samples);
            }
        }
    }

    // A request that was due and never sent counts with the time that it has waited so far.
    void add_unsent_requests() {
        const double time = now();
        for (std::size_t i = 0; i < x_connections.size(); ++i) {
            for (std::size_t request = x_connections[i].begun();
                 scheduled_time(i, request) < x_began + x_settings.seconds; ++request) {
                x_samples.push_back({scheduled_time(i, request), time});
            }
        }
    }

    void report(double seconds, double cpu_seconds) {
        if (x_settings.rate > 0 && x_begun != x_settings.requests) {
            add_unsent_requests();
        }
        std::vector<double> latencies;
        std::map<std::size_t, std::vector<double>> windows;
        for (const Sample& sample : x_samples) {
            if (sample.due >= x_began + x_settings.lead_in) {
                latencies.push_back(sample.answered - sample.due);
                windows[static_cast<std::size_t>((sample.due - x_began) / kWindowSeconds)]
                    .push_back(latencies.back());
            }
        }
        if (latencies.empty()) {
            fail("no request was due after the lead-in");
        }
        std::ranges::sort(latencies);
        std::vector<double> window_p99;
        for (auto& [number, window] : windows) {
            std::ranges::sort(window);
            window_p99.push_back(percentile(window, 990));
        }
        fmt::print(R"({{"requests": {}, "unsent": {}, "seconds": {}, "cpu_seconds": {}, )"
                   R"("p50": {}, "p99": {}, "p999": {}, "longest": {}, "window_p99": [{}]}})"
                   "\n",
                   x_begun, x_samples.size() - x_begun, seconds, cpu_seconds,
                   percentile(latencies, 500), percentile(latencies, 990),
                   percentile(latencies, 999), percentile(latencies, 1000),
                   fmt::join(window_p99, ", "));
    }

    Settings x_settings;
    std::vector<Connection> x_connections;
    std::vector<pollfd> x_interests;
    std::vector<Sample> x_samples;
    std::size_t x_begun = 0;
    double x_began = 0;
};

std::string read_standard_input() {
    std::string input;
    std::array<char, 65536> buffer;
    for (ssize_t size = 0; (size = ::read(STDIN_FILENO, buffer.data(), buffer.size())) > 0;) {
        input.append(buffer.data(), static_cast<std::size_t>(size));
    }
    return input;
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 6) {
        fmt::print(stderr, "{}", kUsage);
        return 2;
    }
    const Settings settings{.seconds = std::strtod(argv[1], nullptr),
                            .lead_in = std::strtod(argv[2], nullptr),
                            .in_flight = std::strtoul(argv[3], nullptr, 10),
                            .rate = std::strtod(argv[4], nullptr),
                            .requests = std::strtoul(argv[5], nullptr, 10)};
    // By default a timer may be 50 us late, which would be added to every latency.
    ::prctl(PR_SET_TIMERSLACK, 1);
    const std::string input = read_standard_input();
    Load(settings, input).run();
}
