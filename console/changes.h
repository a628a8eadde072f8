// Previews and makes the changes that --allow-changes permits.
#pragma once

#include <memory>
#include <string>

#include "console/change_request.h"
#include "console/deletion.h"
#include "console/kafka_client.h"
#include "console/operator_view.h"
#include "console/sampler.h"

namespace millrace::console {

class Changes {
 public:
    using ChangePtr = std::shared_ptr<const ChangeRequest>;

    // The options with which the commands in the answers reach the cluster.
    struct Connection {
        std::string bootstrap;
        std::string command_config;  // the path of a file; may be empty
    };

    // `resources` is null if the console does not see the operator.
    Changes(runtime::Loop& loop, KafkaClient& link, Sampler& sampler, OperatorView* resources,
            Connection connection)
        : x_loop(loop),
          x_link(link),
          x_sampler(sampler),
          x_resources(resources),
          x_connection(std::move(connection)) {}

    void send_record(const CallPtr& call, const ChangePtr& change);
    void create_topic(const CallPtr& call, const ChangePtr& change);
    void change_setting(const CallPtr& call, const ChangePtr& change);
    void reset_offsets(const CallPtr& call, const ChangePtr& change);
    void delete_topic(const CallPtr& call, const ChangePtr& change);
    void delete_group(const CallPtr& call, const ChangePtr& change);
    void delete_offsets(const CallPtr& call, const ChangePtr& change);

 private:
    struct Reset;

    void produce(const CallPtr& call, const ChangePtr& change, const Extent& to);
    void alter(const CallPtr& call, const ChangePtr& change, const std::optional<Setting>& before,
               const ClusterState& state);
    void plan_reset(const std::shared_ptr<Reset>& reset, const ClusterState& state);
    using Deleted = std::function<void(const Trouble&)>;
    // Plans a deletion from a new sample, and answers. Unless it is a preview, `send` deletes first.
    void run_deletion(const CallPtr& call, const ChangePtr& change,
                      DeletionPlan (*plan)(const ClusterState&, const ChangeRequest&),
                      const std::function<void(const Deletion&, const Deleted&)>& send);
    // Fails the call and returns false if there is trouble.
    bool conclude(Call& call, const ChangeRequest& change, Trouble trouble);
    std::string connection(const char* config_option = "--command-config") const;

    runtime::Loop& x_loop;
    KafkaClient& x_link;
    Sampler& x_sampler;
    OperatorView* x_resources;
    Connection x_connection;
};

}  // namespace millrace::console
