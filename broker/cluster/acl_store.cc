#include "broker/cluster/acl_store.h"

#include "broker/cluster/coordinator_errors.h"
#include "broker/events/event.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/zk/path.h"

namespace millrace::broker::server {
namespace {

using kafka::PatternType;
using kafka::ResourcePattern;

constexpr events::Kind kAclChanged{"acl_changed", "acl", LogLevel::info, events::Weight::audit};
constexpr events::Kind kAclRead{"acl_read", "acl", LogLevel::info, events::Weight::audit};

constexpr Duration kCatchUpMax = 1s;
constexpr Duration kLoadPause = 1s;
constexpr Duration kPurgeEvery = 10s;
constexpr std::size_t kPurgedMax = 1'000;  // at a time, in each folder

Error no_session() {
    return {Errc::timed_out, "the broker has no session with the coordinators; try again"};
}

// Emits the event for each entry that only one of the two sets has.
void report_acls(const events::Sink& sink, const kafka::ResourcePattern& pattern,
                 const acl::Entries& before, const acl::Entries& after, events::Event event) {
    for (const bool is_created : {false, true}) {
        event.what = is_created ? "an ACL is created" : "an ACL is deleted";
        for (const kafka::AclEntry& entry : is_created ? after : before) {
            if (!(is_created ? before : after).contains(entry)) {
                event.subject = events::of_cluster(fmt::format(
                    "{} {} from {} to {} on {}:{}:{}", pascal_name(entry.permission),
                    entry.principal, entry.host, pascal_name(entry.operation),
                    pascal_name(pattern.type), constant_name(pattern.pattern_type), pattern.name));
                sink.emit(event);
            }
        }
    }
}

}  // namespace

AclStore::AclStore(runtime::Loop& loop, Znodes znodes, const settings::BrokerSettings& settings,
                   std::function<bool()> is_controller, events::Sink sink)
    : x_loop(loop),
      x_znodes(std::move(znodes)),
      x_is_controller(std::move(is_controller)),
      x_sink(sink),
      x_authorizer({.super_users = *kafka::parse_principals(settings.super_users),
                    .allow_without_acl = settings.allow_without_acl}) {}

AclStore::~AclStore() {
    x_loop.cancel(x_purge_timer);
    for (const auto& [id, waiter] : x_waiters) {
        x_loop.cancel(waiter.timer);
    }
}

template <class Callback>
auto AclStore::in_session(Callback callback) {
    return [session = std::weak_ptr(x_session),
            callback = std::move(callback)](const auto&... answer) mutable {
        if (!session.expired()) {
            callback(answer...);
        }
    };
}

template <class Callback>
auto AclStore::reading(Callback callback) {
    ++x_open_reads;
    return in_session([this, callback = std::move(callback)](const auto& answer) {
        callback(answer);
        if (--x_open_reads == 0) {
            all_read();
        }
    });
}

void AclStore::attach(zk::Client& client, std::function<void(Status)> on_loaded) {
    detach();
    x_client = &client;
    x_session = std::make_shared<int>();
    x_reads.emplace(x_loop, client);
    load();
    purge_notices();
    if (x_is_loaded) {
        on_loaded({});
    } else {
        x_on_loaded = std::move(on_loaded);
    }
}

void AclStore::detach() {
    x_client = nullptr;
    x_session.reset();
    x_reads.reset();
    x_open_reads = 0;
    x_on_loaded = nullptr;
    x_first_load = {};
    x_will_load = false;
    x_loop.cancel(x_purge_timer);
}

void AclStore::all_read() {
    if (x_on_loaded && !x_will_load) {
        x_is_loaded = x_first_load.has_value();
        log_info("acl", "loaded {} ACLs of {} resource patterns", x_authorizer.size(),
                 x_authorizer.acls().size());
        std::exchange(x_on_loaded, nullptr)(x_first_load);
    }
    std::vector<std::uint64_t> ready;
    for (const auto& [id, waiter] : x_waiters) {
        if (waiter.is_synced) {
            ready.push_back(id);
        }
    }
    for (const std::uint64_t id : ready) {
        release(id);
    }
}

// The answers of a session come in order: the folders are there when the notices are listed, and the patterns are read after that. So
// each change is either among what is read, or has a notice that is new.
void AclStore::load() {
    x_will_load = false;
    x_notice_folders.clear();
    for (const std::string& folder : acl::all_folders()) {
        x_client->create_without_data(
            folder, zk::open_acl(), zk::CreateMode::persistent,
            reading([this](const zk::Answer<zk::Created>& created) {
                if (created.error == zk::ErrorCode::no_node || is_transient(created.error)) {
                    load_later();
                }
            }));
    }
    for (const PatternType pattern_type : acl::kPatternTypes) {
        list_notices(pattern_type);
    }
}

// For when a change may have been missed.
void AclStore::load_later() {
    if (!std::exchange(x_will_load, true)) {
        x_loop.run_after(kLoadPause, in_session([this] { load(); }));
    }
}

void AclStore::list_notices(PatternType pattern_type) {
    x_reads->get_children(
        acl::notice_folder(pattern_type), [this, pattern_type] { list_notices(pattern_type); },
        reading([this, pattern_type](const auto& listed) { take_notices(pattern_type, listed); }));
}

void AclStore::take_notices(PatternType pattern_type, const zk::Answer<zk::NodeChildren>& listed) {
    NoticeFolder& folder = x_notice_folders[pattern_type];
    const std::int64_t czxid = listed.value.stat.czxid;
    if (!listed.ok() || folder.czxid.value_or(czxid) != czxid) {
        log_warning("acl", "{} was deleted or cannot be created; all ACLs are read again",
                    acl::notice_folder(pattern_type));
        load_later();
        return;
    }
    const std::vector<std::string> fresh = folder.notices.take(listed.value.names, x_loop.now());
    if (!std::exchange(folder.czxid, czxid)) {
        for (const kafka::ResourceType type : acl::kResourceTypes) {
            list_patterns(type, pattern_type);
        }
        return;
    }
    for (const std::string& name : fresh) {
        read_notice(pattern_type, name);
    }
}

void AclStore::read_notice(PatternType pattern_type, const std::string& name) {
    const std::string path = zk::join_path(acl::notice_folder(pattern_type), name);
    x_reads->get_data(
        path, {}, reading([this, pattern_type, path](const zk::Answer<zk::NodeData>& notice) {
            if (const auto pattern = acl::decode_notice(pattern_type, notice.value.data)) {
                read_pattern(*pattern);
                return;
            }
            log_warning("acl", "{} is gone or names no resource; all ACLs are read again", path);
            load_later();
        }));
}

void AclStore::list_patterns(kafka::ResourceType type, PatternType pattern_type) {
    const auto on_names = [this, type, pattern_type](const zk::Answer<zk::NodeChildren>& listed) {
        std::set<std::string> names(listed.value.names.begin(), listed.value.names.end());
        // Those that are known here may have been deleted meanwhile.
        const auto& known = x_authorizer.acls();
        for (auto at = known.lower_bound({type, pattern_type, ""});
             at != known.end() && at->first.type == type && at->first.pattern_type == pattern_type;
             ++at) {
            names.insert(at->first.name);
        }
        for (const std::string& name : names) {
            read_pattern({type, pattern_type, name});
        }
    };
    x_reads->get_children(acl::folder_of(type, pattern_type), {}, reading(on_names));
}

void AclStore::read_pattern(const ResourcePattern& pattern) {
    const auto on_data = [this, pattern](const zk::Answer<zk::NodeData>& stored) {
        Result<acl::Entries> entries = acl::decode_entries(stored.value.data);
        if (!entries) {
            const std::string why =
                fmt::format("the ACLs in {} cannot be read: {}; correct or delete that znode",
                            acl::path_of(pattern), entries.error().message);
            log_error("acl", "{}", why);
            x_first_load = fail(Errc::malformed, why);
            return;
        }
        if (stored.ok() && entries->empty()) {
            log_warning("acl", "{} holds no ACLs", acl::path_of(pattern));
        }
        if (x_is_loaded && x_is_controller()) {  // Every broker reads a change, and one reports it.
            const acl::Entries* known = find_value(x_authorizer.acls(), pattern);
            report_acls(x_sink, pattern, known == nullptr ? acl::Entries() : *known, *entries,
                        {.kind = kAclRead,
                         .why = "a broker or a tool has written that to the coordinators"});
        }
        x_authorizer.set(pattern, std::move(*entries));
    };
    x_reads->get_data(acl::path_of(pattern), {}, reading(on_data));
}

void AclStore::purge_notices() {
    for (auto& [pattern_type, folder] : x_notice_folders) {
        for (const std::string& name : folder.notices.expire(x_loop.now(), kPurgedMax)) {
            // Another broker may be faster. A notice that stays is found again in the next session.
            x_client->remove(zk::join_path(acl::notice_folder(pattern_type), name), zk::kAnyVersion,
                             [](const auto&) {});
        }
    }
    x_purge_timer = x_loop.run_after(kPurgeEvery, [this] { purge_notices(); });
}

// The watch events of earlier changes arrive before the answer to sync, and each read that follows from one is begun before that one ends.
void AclStore::catch_up(std::function<void()> then) {
    if (x_client == nullptr || !x_client->connected() || x_waiters.size() >= kWaitingMax) {
        then();
        return;
    }
    const std::uint64_t id = x_next_waiter++;
    x_waiters[id] = {std::move(then), x_loop.run_after(kCatchUpMax, [this, id] { release(id); })};
    x_client->sync("/", reading([this, id](const zk::Answer<zk::Nothing>&) {
                       if (const auto waiter = x_waiters.find(id); waiter != x_waiters.end()) {
                           waiter->second.is_synced = true;
                       }
                   }));
}

void AclStore::release(std::uint64_t waiter) {
    if (const auto node = x_waiters.extract(waiter)) {
        x_loop.cancel(node.mapped().timer);
        node.mapped().then();
    }
}

void AclStore::edit(std::vector<acl::Edit> edits,
                    std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> then,
                    const events::Asker& by) {
    if (edits.empty() || x_client == nullptr || x_edits.size() >= kWaitingMax) {
        const Error busy{Errc::busy, "too many changes of ACLs are waiting; try again"};
        then(edits, Outcomes(edits.size(), fail(x_client == nullptr ? no_session() : busy)));
        return;
    }
    const auto kept = std::make_shared<const std::vector<acl::Edit>>(std::move(edits));
    x_edits.start(write_all(*kept, by),
                  [kept, then = std::move(then)](const Result<Outcomes>& outcomes) {
                      then(*kept, *outcomes);
                  });
}

jobs::Job<AclStore::Outcomes> AclStore::write_all(const std::vector<acl::Edit>& edits,
                                                  events::Asker by) {
    const auto turn = co_await x_writing.take();
    Outcomes outcomes;
    outcomes.reserve(edits.size());
    for (const acl::Edit& edit : edits) {
        outcomes.push_back(co_await write(edit, by));
    }
    co_return outcomes;
}

jobs::Job<acl::Entries> AclStore::write(const acl::Edit& edit, const events::Asker& by) {
    acl::Write planned;
    acl::Entries removed;
    const auto plan = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        planned = TRY(acl::plan_write(edit, node));
        return std::move(planned.ops);
    };
    const ChangeOptions options{.is_repeatable = true,
                                .on_lost_write = [&] { removed.merge(planned.removed); }};
    const Znodes znodes = x_znodes.on_behalf_of(by);
    const Status written = co_await znodes.change(acl::path_of(edit.pattern), plan, options);
    const zk::ErrorCode code = zk_code_of(written);
    if (code == zk::ErrorCode::session_expired) {
        co_return fail(no_session());
    }
    if (code != zk::ErrorCode::ok) {
        co_return fail(code == zk::kRequestTooLarge ? Errc::too_large : Errc::io_error,
                       describe(code));
    }
    CO_TRY(written);
    x_authorizer.set(edit.pattern, planned.entries);
    removed.merge(planned.removed);
    report_acls(x_sink, edit.pattern, removed, edit.added, {.kind = kAclChanged, .by = by});
    co_return removed;
}

}  // namespace millrace::broker::server
