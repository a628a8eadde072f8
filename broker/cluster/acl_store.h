// The ACLs of a broker and their znodes: read at the start of each session, kept current by the notices of changes, and written by
// compare-and-set. Without a session the ACLs known so far stay in force.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "broker/acl/notices.h"
#include "broker/api/call/authorization.h"
#include "broker/cluster/coordinator_reads.h"
#include "broker/settings/broker_settings.h"

namespace millrace::broker::server {

class AclStore final : public api::AclStore {
 public:
    // Requests that wait for their turn to write, or to catch up.
    static constexpr std::size_t kWaitingMax = 1'000;

    // loop outlives the link.
    AclStore(runtime::Loop& loop, const settings::BrokerSettings& settings);
    ~AclStore() override;
    AclStore(const AclStore&) = delete;
    AclStore& operator=(const AclStore&) = delete;

    api::Authorization& authorization() { return x_authorization; }

    // Reads all ACLs and watches for changes; the client stays valid until detach. on_loaded runs when all have been read for the
    // first time, at once in later sessions; it is dropped with the session. Error: malformed, for a znode that may hold a denial.
    void attach(zk::Client& client, std::function<void(Status)> on_loaded);
    void detach();

    void edit(std::vector<acl::Edit> edits,
              std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> then) override;
    void catch_up(std::function<void()> then) override;

 private:
    struct NoticeFolder {
        std::optional<std::int64_t> czxid;  // nothing: not listed yet
        acl::Notices notices;
    };
    // The edits of one request; the one under way is the first without an outcome.
    struct Batch {
        std::vector<acl::Edit> edits;
        std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> then;
        Outcomes outcomes = {};
        int attempts = 0;
        acl::Entries maybe_removed = {};  // by attempts whose answer was lost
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

    void attempt();
    void write(const zk::Answer<zk::NodeData>& stored);
    void attempt_failed(zk::ErrorCode error);
    void finish_edit(Result<acl::Entries> outcome);
    void release(std::uint64_t waiter);

    runtime::Loop& x_loop;
    acl::Authorizer x_authorizer;
    api::Authorization x_authorization{x_authorizer, *this};
    bool x_is_loaded = false;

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
    std::deque<Batch> x_batches;  // the first is being written
    std::map<std::uint64_t, Waiter> x_waiters;
    std::uint64_t x_next_waiter = 0;
};

}  // namespace millrace::broker::server
