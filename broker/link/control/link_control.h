// The controller's part in all links. It exists while this broker is the controller and has work
// for it, and keeps nothing that a successor would need.
#pragma once

#include <map>
#include <memory>

#include "broker/link/control/link_orders.h"
#include "broker/link/control/link_runner.h"
#include "broker/link/model/link_sources.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::link {

class LinkControl {
 public:
    // The references outlive this object.
    LinkControl(const api::Peers& peers, api::Services& services, const Znodes& znodes,
                const mirror::MirrorRecords& records, LinkStore& store, const LinkSources& sources,
                std::function<void(const std::string& topic)> check_epoch_floor);

    void links_changed();
    bool is_deposed() const { return x_znodes.is_deposed(); }
    OrderJob alter(kafka::AlterLinkRequest request, events::Asker by);
    Job<kafka::DescribeLinksResponse> describe(kafka::DescribeLinksRequest request);
    std::vector<LinkStatus> snapshot(bool with_partitions) const;

 private:
    struct Running {
        std::uint64_t generation = 0;  // of its source
        std::unique_ptr<LinkRunner> runner;
    };

    void follow_links();
    Job<> renew_secrets(std::string name, SettingMap before);
    void poll_soon();
    Job<> keep_polling();
    // Ends once the brokers have reported, before the runners act on the reports.
    Future<> next_reports();
    Result<LinkRunner*> runner_of(const std::string& name) const;
    Job<> add_findings(std::vector<LinkStatus>& links);

    const LinkSources& x_sources;
    Znodes x_znodes;
    MirrorWriter x_writer;
    MirrorReports x_reports;
    api::BrokerClients x_brokers;
    Controls x_controls;
    LinkSetup x_setup{x_controls};
    std::map<std::string, Running> x_running;
    std::vector<std::function<void(Status)>> x_waiting;  // for the next reports
    bool x_is_hurried = false;
    jobs::Signal x_pause{x_controls.runtime.loop};
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::link
