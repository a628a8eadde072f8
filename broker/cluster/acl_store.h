// The ACLs of a broker and their znodes: read at the start of each session, kept current by the notices of changes, and written by
// compare-and-set. Without a session the ACLs known so far stay in force.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "broker/acl/notices.h"
#include "broker/api/call/authorization.h"
#include "broker/cluster/coordinator_reads.h"
#include "broker/cluster/znodes.h"
#include "broker/settings/broker_settings.h"
#include "lib/jobs/turns.h"

namespace millrace::broker::server {

class AclStore final : public api::AclStore {
 public:
    // Requests that wait for their turn to write, or to catch up.
    static constexpr std::size_t kWaitingMax = 1'000;

    // loop outlives the link.
    AclStore(runtime::Loop& loop, Znodes znodes, const settings::BrokerSettings& settings,
             std::function<bool()> is_controller, events::Sink sink);
    ~AclStore() override;
    AclStore(const AclStore&) = delete;
    AclStore& operator=(const AclStore&) = delete;

    api::Authorization& authorization() { return x_authorization; }

    // Reads all ACLs and watches for changes; the client stays valid until detach. on_loaded runs when all have been read for the
    // first time, at once in later sessions; it is dropped with the session. Error: malformed, for a znode that may hold a denial.
    void attach(zk::Client& client, std::function<void(Status)> on_loaded);
    void detach();

    void edit(std::vector<acl::Edit> edits,
              std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> then,
              const events::Asker& by) override;
    void catch_up(std::function<void()> then) override;

 private:
    struct NoticeFolder {
        std::optional<std::int64_t> czxid;  // nothing: not listed yet
        acl::Notices notices;
    };
    // A call of catch_up.
    struct Waiter {
        std::function<void()> then;
        runtime::TimerId timer = runtime::TimerId::none;
        bool is_synced = false;
    };

    // Wraps a callback, so that it is dropped with the session.
    template <class Callback>
    auto in_session(Callback callback);
    // Wraps the callback of a read, which counts as open until that has run.
    template <class Callback>
    auto reading(Callback callback);
    void all_read();

    void load();
    void load_later();
    void list_notices(kafka::PatternType pattern_type);
    void take_notices(kafka::PatternType pattern_type, const zk::Answer<zk::NodeChildren>& listed);
    void read_notice(kafka::PatternType pattern_type, const std::string& name);
    void list_patterns(kafka::ResourceType type, kafka::PatternType pattern_type);
    void read_pattern(const kafka::ResourcePattern& pattern);
    void purge_notices();

    jobs::Job<Outcomes> write_all(const std::vector<acl::Edit>& edits, events::Asker by);
    // Returns the entries that it has removed.
    jobs::Job<acl::Entries> write(const acl::Edit& edit, const events::Asker& by);
    void release(std::uint64_t waiter);

    runtime::Loop& x_loop;
    Znodes x_znodes;
    std::function<bool()> x_is_controller;
    events::Sink x_sink;
    acl::Authorizer x_authorizer;
    api::Authorization x_authorization{x_authorizer, *this};
    bool x_is_loaded = false;
    jobs::Turns x_writing{x_loop, 1};
    jobs::Jobs x_edits;  // one for each request

    // Of the present session.
    zk::Client* x_client = nullptr;
    std::shared_ptr<int> x_session;
    std::optional<CoordinatorReads> x_reads;
    std::size_t x_open_reads = 0;
    std::function<void(Status)> x_on_loaded;
    Status x_first_load;
    bool x_will_load = false;
    std::map<kafka::PatternType, NoticeFolder> x_notice_folders;
    runtime::TimerId x_purge_timer = runtime::TimerId::none;
    std::map<std::uint64_t, Waiter> x_waiters;
    std::uint64_t x_next_waiter = 0;
};

}  // namespace millrace::broker::server
