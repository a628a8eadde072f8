#include "broker/admin/disk_metrics.h"

#include "broker/log/directory/scrub.h"

namespace millrace::broker::server {

void write_disk_metrics(std::span<log::LogDirectory* const> directories, runtime::MetricText& out) {
    using Directory = const log::LogDirectory&;
    const auto write = [&](std::string_view name, std::string_view help, const auto& figure) {
        out.family(std::string("millrace_broker_log_").append(name), help);
        for (const log::LogDirectory* directory : directories) {
            out.sample(runtime::label("directory", directory->path()), figure(*directory));
        }
    };
    write("directory_reserve_bytes", "Free bytes at which a directory refuses producers.",
          [](Directory one) { return one.space().reserve_bytes; });
    write("directory_low_on_space",
          "1 while bulk work, such as moves and restores, waits for room.",
          [](Directory one) { return one.space().level >= log::SpaceLevel::low; });
    write("directory_full", "1 while a directory refuses producers for lack of space.",
          [](Directory one) { return one.space().level >= log::SpaceLevel::full; });
    write("directory_oldest_write_seconds", "Age of the oldest unfinished write or sync.",
          [](Directory one) {
              return std::chrono::duration<double>(one.oldest_write_age()).count();
          });
    write("scrub_read_bytes_total", "Bytes that the scrub has verified.",
          [](Directory one) { return one.scrub().read_bytes(); });
    write("scrub_remaining_bytes", "Bytes that the current pass of the scrub has yet to read.",
          [](Directory one) { return one.scrub().remaining_bytes(); });
    write("scrub_overdue", "1 when no complete pass has begun within the scrub interval.",
          [](Directory one) { return one.scrub().is_overdue(); });
}

}  // namespace millrace::broker::server
