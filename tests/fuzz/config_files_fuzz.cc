// Files of settings. The first byte chooses: server.properties, zoo.cfg.
#include "broker/settings/broker_config.h"
#include "broker/settings/table.h"
#include "coordinator/settings/config.h"
#include "lib/base/check.h"
#include "lib/base/config.h"
#include "lib/base/log.h"
#include "lib/base/properties.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/memory_file_system.h"

namespace millrace {
namespace {

// What the first line of the text names lies on the disk too, and holds the rest of the text.
void check_coordinator(std::string_view text) {
    auto config = coordinator::read_config({.file_name = "zoo.cfg",
                                            .file_text = std::string(text),
                                            .environment = {},
                                            .properties = {}});
    if (!config) {
        CHECK(config.error().code != Errc::io_error && !config.error().message.empty());
        return;
    }
    (void)config->to_string();
    testing::MemoryFileSystem files;
    const std::string_view rest = text.substr(std::min(text.find('\n'), text.size()));
    files.put("/d/myid", as_bytes("1"));
    files.put("/d/servers", as_bytes(rest));
    files.put("zoo.cfg.dynamic.next", as_bytes(rest));
    const auto options = coordinator::server_options(*config, "zoo.cfg", files);
    CHECK(!options || options->session_timeout_min_ms <= options->session_timeout_max_ms);
    if (options && options->ensemble) {
        const coordinator::server::EnsembleOptions& ensemble = *options->ensemble;
        ensemble.view.invariants();
        CHECK(ensemble.view.servers().contains(ensemble.me));
        CHECK(ensemble.init_limit > Duration{} && ensemble.sync_limit > Duration{});
    }
}

void check_broker(std::string_view text) {
    auto entries = parse_properties(text);
    if (!entries) {
        return;
    }
    const std::vector<ConfigSource> sources = {
        {.name = "server.properties", .entries = std::move(*entries), .origin = ""}};
    const auto config = broker::settings::read_config(sources);
    if (!config) {
        CHECK(config.error().code == Errc::invalid_argument);
        return;
    }
    (void)config->to_string();
    const auto settings = broker::settings::fill(*config);
    CHECK(settings.topics.log.segment_bytes > 0 && settings.topics.log.index_interval_bytes >= 0);
}

}  // namespace
}  // namespace millrace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::configure_log(millrace::LogLevel::error, millrace::LogFormat::text);
    millrace::fuzz::Input input(data, size);
    if (input.choice(2) == 0) {
        millrace::check_broker(input.text());
    } else {
        millrace::check_coordinator(input.text());
    }
    return 0;
}
