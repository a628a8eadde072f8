#include "broker/admin/metrics.h"

#include <algorithm>
#include <cmath>

#include "broker/admin/backup_metrics.h"
#include "broker/admin/disk_metrics.h"
#include "broker/admin/link_metrics.h"
#include "broker/admin/service_metrics.h"
#include "broker/api/call/links.h"
#include "broker/tier/service/tier_service.h"
#include "lib/runtime/process_figures.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::server {
namespace {

constexpr std::size_t kScrapesMax = 4;  // at a time; each gets a copy of the page

// On other brokers than the controller the gauges are 0, as in Kafka.
void write_controller(const controller::Controller& core, runtime::MetricText& out) {
    const controller::ClusterState none;
    const controller::ClusterState& state = core.is_active() ? core.state() : none;
    std::size_t partitions = 0;
    std::size_t offline = 0;
    std::size_t awaiting = 0;
    std::size_t topics_to_delete = 0;
    out.family("kafka_topic_partitions", "Partitions of a topic; from the controller only.");
    for (const auto& [name, topic] : state.topics()) {
        partitions += topic.partitions.size();
        if (core.is_being_deleted(name)) {
            ++topics_to_delete;
            continue;
        }
        out.sample(runtime::label("topic", name), topic.partitions.size());
        for (const auto& [number, partition] : topic.partitions) {
            offline += partition.state && !state.brokers.contains(partition.state->leader);
            awaiting += !partition.missing_replicas().empty();
        }
    }
    const std::string prefix = "kafka_controller_kafkacontroller_";
    out.single(prefix + "activecontrollercount", "1 on the controller.", core.is_active());
    out.single(prefix + "activebrokercount", "Brokers that are registered.", state.brokers.size());
    out.single(prefix + "globaltopiccount", "Topics of the cluster.", state.topics().size());
    out.single(prefix + "globalpartitioncount", "Partitions of the cluster.", partitions);
    out.single(prefix + "offlinepartitionscount", "Partitions without a leader.", offline);
    out.single(prefix + "topicstodeletecount", "Topics that are being deleted.", topics_to_delete);
    out.single(prefix + "preferredreplicaimbalancecount",
               "Partitions that are not led by their first replica.",
               core.is_active() ? core.count_led_elsewhere() : 0);
    out.single("kafka_controller_controllerstats_uncleanleaderelections_total",
               "Leaders elected here that may lack committed records.", core.unclean_elections());
    out.single("millrace_broker_partitions_awaiting_replicas",
               "Partitions without a leader because their ISR may have lost records.", awaiting);
}

void write_sessions(const SessionStatistics& sessions, Instant now, runtime::MetricText& out) {
    const std::string prefix = "kafka_server_sessionexpirelistener_zookeeper";
    out.single(prefix + "syncconnects_total", "Connections to a coordinator.", sessions.connects);
    out.single(prefix + "disconnects_total", "Such connections lost.", sessions.disconnects);
    out.single(prefix + "expires_total", "Sessions that have ended.", sessions.expirations);
    out.summary("kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms",
                "Milliseconds that requests to the coordinators take.");
    out.latency("", sessions.latency, now);
}

void write_tls(const ListenerTls& tls, runtime::MetricText& out) {
    const auto expiries = tls.expiries();
    if (expiries.empty()) {
        return;
    }
    out.single("millrace_broker_failed_handshakes_total", "TLS handshakes of clients that failed.",
               tls.failed_handshakes());
    out.single("millrace_broker_ktls_connections_total",
               "TLS connections whose sending the kernel has taken over.",
               tls.kernel_connections());
    out.family("millrace_broker_certificate_expiry_timestamp_seconds",
               "When the certificate of a listener expires, in seconds since 1970.");
    for (const auto& [listener, end] : expiries) {
        out.sample(runtime::label("listener", listener), end.millis / 1000);
    }
}

void write_connections(const Acceptor& acceptor, runtime::MetricText& out) {
    const auto write = [&](std::string_view name, std::string_view help, auto count_of) {
        out.family(fmt::format("kafka_server_socket_server_metrics_{}", name), help);
        for (const auto& [listener, traffic] : acceptor.counters()) {
            out.sample(runtime::label("listener", listener), std::invoke(count_of, traffic));
        }
    };
    write("connection_count", "Open connections.",
          [](const TrafficCounters& traffic) { return traffic.opened - traffic.closed; });
    write("connection_creation_total", "Connections accepted.", &TrafficCounters::opened);
    write("connection_close_total", "Connections that have ended.", &TrafficCounters::closed);
    write("request_total", "Requests taken in.", &TrafficCounters::requests);
    write("incoming_byte_total", "Bytes of requests.", &TrafficCounters::bytes_in);
    write("outgoing_byte_total", "Bytes of responses.", &TrafficCounters::bytes_out);
    std::size_t requests = 0;
    std::size_t responses = 0;
    acceptor.for_each_connection([&](const Connection& connection) {
        requests += connection.has_queued_request();
        responses += connection.queued_responses();
    });
    out.single("kafka_network_requestchannel_requestqueuesize",
               "Connections that are paused with a request waiting.", requests);
    out.single("kafka_network_requestchannel_responsequeuesize",
               "Responses that wait for earlier ones or for their client.", responses);
}

void write_channels(const ControllerDriver& controller, Instant now, runtime::MetricText& out) {
    const std::string prefix = "kafka_controller_controllerchannelmanager_";
    std::size_t total = 0;
    out.family(prefix + "queuesize", "Requests of the controller that a broker has not answered.");
    for (const auto& [id, channel] : controller.channels()) {
        out.sample(runtime::label("broker_id", std::to_string(id)), channel->queue_size());
        total += channel->queue_size();
    }
    out.single(prefix + "totalqueuesize", "The same for all brokers.", total);
    out.summary(prefix + "requestrateandqueuetimems",
                "Milliseconds until a broker has answered a request of the controller.");
    for (const auto& [id, channel] : controller.channels()) {
        out.latency(runtime::label("broker_id", std::to_string(id)), channel->times(), now);
    }
}

void write_logins(const std::map<std::string, ListenerLogins>& listeners,
                  runtime::MetricText& out) {
    const auto write = [&](std::string_view name, std::string_view help, auto count_of) {
        out.family(fmt::format("kafka_server_socket_server_metrics_{}", name), help);
        for (const auto& [listener, logins] : listeners) {
            out.sample(runtime::label("listener", listener), count_of(logins));
        }
    };
    if (listeners.empty()) {
        return;
    }
    write("successful_authentication_total", "SASL logins.",
          [](const auto& logins) { return logins.authentications.successful; });
    write("failed_authentication_total", "SASL logins that were refused.",
          [](const auto& logins) { return logins.authentications.failed; });
    write("successful_reauthentication_total", "Sessions that were extended.",
          [](const auto& logins) { return logins.reauthentications.successful; });
    write("failed_reauthentication_total", "Extensions that were refused.",
          [](const auto& logins) { return logins.reauthentications.failed; });
    write("expired_connections_killed_count", "Connections closed after their session's end.",
          [](const auto& logins) { return logins.expired_connections; });
}

void write_journals(const std::vector<log::LogDirectory*>& directories, runtime::MetricText& out) {
    using journal::Figures;
    struct Metric {
        std::string_view name;
        std::string_view help;
        std::uint64_t Figures::* figure;
    };
    static constexpr Metric kMetrics[] = {
        {"size_bytes", "Size of a directory's journal; 0 when it has none.", &Figures::size_bytes},
        {"used_bytes", "Part of the journal that is free only after syncs of logs.",
         &Figures::used_bytes},
        {"writes_total", "Writes to the journal.", &Figures::writes},
        {"appends_total", "Entries with records that were written to the journal.",
         &Figures::appends},
        {"written_bytes_total", "Bytes written to the journal, with padding.",
         &Figures::written_bytes},
        {"checkpoint_syncs_total", "Syncs of logs that made room in the journal.",
         &Figures::checkpoint_syncs},
        {"full_total", "Appends that waited for a sync because the journal was full.",
         &Figures::full}};
    for (const auto& [name, help, figure] : kMetrics) {
        out.family(std::string("millrace_broker_journal_").append(name), help);
        for (const log::LogDirectory* directory : directories) {
            out.sample(runtime::label("directory", directory->path()),
                       directory->journal_figures().*figure);
        }
    }
}

void write_directories(std::vector<log::LogDirectory*> directories, runtime::MetricText& out) {
    out.family("kafka_log_logmanager_logdirectoryoffline", "1 when a log directory has failed.");
    for (const log::LogDirectory* directory : directories) {
        out.sample(runtime::label("logDirectory", directory->path()), !directory->online());
    }
    const std::size_t offline =
        std::erase_if(directories, [](const auto* directory) { return !directory->online(); });
    out.single("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that failed.",
               offline);
    write_journals(directories, out);
    write_disk_metrics(directories, out);
    out.family("millrace_broker_log_directory_size_bytes", "Bytes of the logs in a directory.");
    for (const log::LogDirectory* directory : directories) {
        out.sample(runtime::label("directory", directory->path()), directory->size_bytes());
    }
    out.family("millrace_broker_log_directory_unwritten_bytes",
               "Bytes that are appended to a directory's logs and wait for their write.");
    for (const log::LogDirectory* directory : directories) {
        out.sample(runtime::label("directory", directory->path()), directory->unwritten_bytes());
    }
    out.family("millrace_broker_log_directory_stray_logs",
               "Directories with records that were set aside.");
    for (const log::LogDirectory* directory : directories) {
        out.sample(runtime::label("directory", directory->path()), directory->space().stray_count);
    }
    out.family("millrace_broker_log_directory_unassigned_logs",
               "Logs of partitions that the cluster does not know.");
    for (const log::LogDirectory* directory : directories) {
        out.sample(runtime::label("directory", directory->path()), directory->unassigned_count());
    }
    out.family("millrace_broker_log_directory_usable_bytes", "Free bytes of a directory's volume.");
    for (const log::LogDirectory* directory : directories) {
        if (const auto usable = directory->space().usable_bytes) {
            out.sample(runtime::label("directory", directory->path()), *usable);
        }
    }
}

void write_retention_hold(const log::HeldBytes* held, runtime::MetricText& out) {
    out.single("millrace_broker_retention_hold", "1 while millrace.retention.hold is true.",
               held != nullptr);
    out.family("millrace_broker_retention_hold_retention_bytes",
               "Bytes that retention would delete without the hold; only while held and known.");
    if (held != nullptr && held->retention) {
        out.sample("", *held->retention);
    }
    out.family("millrace_broker_retention_hold_compaction_bytes",
               "New bytes of logs that are due for compaction; only while held and known.");
    if (held != nullptr && held->compaction) {
        out.sample("", *held->compaction);
    }
}

// Kafka shows whole numbers.
void write_cleaner(const Node& node, runtime::MetricText& out) {
    const log::CleanerFigures& figures = node.cleaner()->figures();
    const std::string prefix = "kafka_log_logcleaner";
    out.single(prefix + "manager_max_dirty_percent", "New part of the log that has the most of it.",
               std::floor(100 * figures.dirty_ratio_max));
    out.single(prefix + "manager_time_since_last_run_ms", "Since logs to compact were looked for.",
               to_millis(node.loop().now() - figures.looked_at));
    out.single(prefix + "_max_buffer_utilization_percent", "Memory for keys used by a compaction.",
               std::floor(100 * figures.last.key_memory_use));
    out.single(
        prefix + "_cleaner_recopy_percent", "What the last compaction has left of a log.",
        100 * figures.last.bytes_written / std::max<std::uint64_t>(figures.last.bytes_read, 1));
    out.single(prefix + "_max_clean_time_secs", "Time that the last compaction took.",
               figures.last.took / 1s);
    out.single(prefix + "_max_compaction_delay_secs", "How long max.compaction.lag.ms is exceeded.",
               figures.overdue_ms_max / 1000);
    out.family(prefix + "manager_uncleanable_partitions_count", "Logs that cannot be compacted.");
    for (const std::string& path : node.settings().log_directories) {
        out.sample(runtime::label("logDirectory", path), node.cleaner()->uncleanable(path).logs);
    }
    out.family(prefix + "manager_uncleanable_bytes", "New bytes of logs that cannot be compacted.");
    for (const std::string& path : node.settings().log_directories) {
        out.sample(runtime::label("logDirectory", path), node.cleaner()->uncleanable(path).bytes);
    }
}

}  // namespace

MetricsPage::MetricsPage(Node& node, runtime::Network& network, const std::string& binary_name)
    : x_node(node),
      x_process(binary_name),
      x_lag(
          node.loop(), network, [&node](std::int32_t id) { return node.address_of(id); },
          node.peer_client()),
      x_idle_at(node.loop().now()) {}

void MetricsPage::add_route(runtime::AdminHttp& http) {
    http.route_long("GET", "/metrics",
                    [this](const auto&, auto reply) { scrape(std::move(reply)); });
}

void MetricsPage::scrape(std::shared_ptr<runtime::AdminReply> reply) {
    if (x_waiting.size() == kScrapesMax) {
        reply->send({.status = 503, .body = "too many scrapes at a time\n"});
        return;
    }
    x_waiting.push_back(std::move(reply));
    if (x_waiting.size() > 1) {
        return;
    }
    log::refresh_space(x_node.directories(), x_life.guard([this] {
        if (x_node.services() == nullptr) {
            collect();
        } else {
            x_lag.collect(*x_node.services(), [this] { collect(); });
        }
    }));
}

void MetricsPage::collect() {
    const auto page = std::make_shared<runtime::MetricText>();
    runtime::MetricText& out = *page;
    out.text().reserve(x_last_size + x_last_size / 16);
    write_process(out);
    write_sessions(x_node.sessions(), x_node.loop().now(), out);
    write_connections(x_node.acceptor(), out);
    write_tls(x_node.tls(), out);
    write_logins(x_node.acceptor().logins(), out);
    write_directories(x_node.directories(), out);
    out.summary("kafka_log_logflushstats_logflushrateandtimems",
                "Milliseconds that a sync of a log takes.");
    out.latency("", x_node.sync_times(), x_node.loop().now());
    x_node.loop().post(x_life.guard([this, page] { collect_cluster(page); }));
}

void MetricsPage::collect_cluster(const std::shared_ptr<runtime::MetricText>& page) {
    if (x_node.controller() != nullptr) {
        write_controller(x_node.controller()->core(), *page);
        write_channels(*x_node.controller(), x_node.loop().now(), *page);
    }
    if (x_node.cleaner() != nullptr) {
        write_cleaner(x_node, *page);
        write_retention_hold(x_node.cleaner()->held_bytes(), *page);
        page->single("millrace_broker_clock_doubted",
                     "1 while a jump or a difference of the clocks holds or delays expiry.",
                     !x_node.loop().clock_doubt().empty());
    }
    x_lag.write(*page);
    x_node.loop().post(x_life.guard([this, page] { collect_services(page); }));
}

void MetricsPage::collect_services(const std::shared_ptr<runtime::MetricText>& page) {
    if (x_node.services() == nullptr) {
        respond(*page);
        return;
    }
    page->family("kafka_broker_info", "Always 1; the label is the id of this broker.");
    page->sample(runtime::label("id", std::to_string(x_node.broker_id())), 1);
    LongSeries long_series = write_service_metrics(*x_node.services(), *page);
    if (const api::Backups* backups = x_node.services()->backups) {
        write_backup_state(backups->describe(), x_node.loop().wall_now(), *page);
        write_backup_work(backups->figures(), x_node.settings().backup.is_enabled,
                          x_node.loop().now(), *page);
    }
    std::vector<kafka::DescribeLinksResponse::Link> links;
    if (x_node.services()->links != nullptr) {
        links = x_node.services()->links->snapshot(false);
    }
    TierFigures tiered;
    if (const tier::TierService* service = x_node.tier()) {
        tiered = {service->partitions(),
                  service->counters(),
                  {},
                  service->cached_bytes(),
                  service->bucket_report()};
        tiered.total = x_tier_totals.update(tiered.topics);
    }
    x_node.workers().submit_to(
        runtime::ThreadGroup::shared,
        [page, long_series = std::move(long_series), links = std::move(links),
         tiered = std::move(tiered)]() mutable {
            long_series(*page);
            write_link_metrics(links, *page);
            write_tier_metrics(tiered, *page);
        },
        x_life.guard([this, page] { respond(*page); }));
}

void MetricsPage::respond(runtime::MetricText& out) {
    x_last_size = out.text().size();
    runtime::AdminResponse response{.body = std::move(out.text()),
                                    .content_type = "text/plain; version=0.0.4; charset=utf-8"};
    for (; x_waiting.size() > 1; x_waiting.pop_back()) {
        x_waiting.back()->send(response);
    }
    x_waiting.back()->send(std::move(response));
    x_waiting.clear();
}

void MetricsPage::write_process(runtime::MetricText& out) {
    const runtime::ProcessFigures process = runtime::read_process_figures();
    if (const std::chrono::duration<double> passed = x_node.loop().now() - x_idle_at;
        passed >= 1s) {
        x_idle =
            std::max(1 - (process.thread_cpu_seconds - x_idle_cpu_seconds) / passed.count(), 0.0);
        x_idle_at = x_node.loop().now();
        x_idle_cpu_seconds = process.thread_cpu_seconds;
    }
    out.text() += x_process.to_prometheus_text();
    out.single("millrace_broker_loop_cpu_seconds_total", "CPU time of the event loop.",
               process.thread_cpu_seconds);
    out.single("millrace_broker_loop_busy_seconds_total",
               "Time in which the event loop worked or waited for a CPU.",
               runtime::thread_busy_time() / 1.0s);
    const runtime::LoopMonitor& monitor = x_node.loop().monitor();
    out.family("millrace_broker_loop_longest_turn_seconds",
               "The longest recent turn of the event loop. All requests wait during a turn.");
    for (const std::size_t seconds : {5UL, runtime::LoopMonitor::kWindowSecondsMax}) {
        out.sample(runtime::label("window", fmt::format("{}s", seconds)),
                   monitor.longest_turn(x_node.loop().now(), seconds) / 1.0s);
    }
    out.single("millrace_broker_loop_blocking_calls_total",
               "File calls that could make the event loop wait for a disk; should be 0.",
               monitor.blocking_calls());
    // Both names tell of the loop that handles requests: it is what a busy broker runs out of.
    for (const char* name : {"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
                             "kafka_network_socketserver_networkprocessoravgidle_percent"}) {
        out.single(name,
                   "Share (0 to 1) of the time since the last scrape that the loop used no CPU.",
                   x_idle);
    }
    const std::string prefix = "kafka_server_kafkaserver_";
    out.single(prefix + "brokerstate", "3 is running (Kafka's numbers).", x_node.state());
    out.single(prefix + "linux_disk_read_bytes", "Bytes read from disks.", process.disk_read_bytes);
    out.single(prefix + "linux_disk_write_bytes", "Bytes written to disks.",
               process.disk_write_bytes);
}

}  // namespace millrace::broker::server
