// The controller's right to add cuts to the backup: it finds the last one, claims the name of the next
// one in the coordinators, and notices the cuts of another cluster.
#pragma once

#include "broker/backup/context/control_context.h"

namespace millrace::broker::backup {

// The owner of the pin by which a cluster keeps a running copy of itself from deleting its objects.
inline constexpr std::string_view kTwinOwner = "twin";

class CutChain {
 public:
    CutChain(ControlContext& context, archive::Backup backup)
        : x_context(context), x_backup(std::move(backup)) {}

    // Returns the state from which the next cut goes on. The calls below need it.
    Job<archive::Cut> open();
    std::int64_t next_number() const { return x_head.next_number; }
    // Null unless a cut is known to be stored.
    const Shared<archive::Cut>& last() const { return x_last; }
    // Void cuts, such as those of a clone, do not count.
    const std::optional<archive::CutName>& last_whole() const { return x_last_whole; }
    // What was found damaged within the last window, and has been mended.
    std::vector<std::string> warnings() const;

    // Errors of both: also already_exists, when they have found a foreign cut and noted the conflict.
    Job<> check_latest();
    Job<std::vector<archive::CutName>> list_checked(std::string prefix);

    // Gives the state a name, and stores it. Departures and void numbers below `kept_from` may go.
    Job<> append(archive::Cut cut, bool is_whole, std::int64_t time_ms, std::int64_t kept_from);

    // The last cut may be unreadable, so another one is due that does not build on it.
    void doubt_last() { x_is_in_doubt = true; }
    bool is_in_doubt() const { return x_is_in_doubt; }
    // A chain from before format 12 keeps its form until no broker of such a release is left.
    void end_plain_form() { x_is_in_doubt |= std::exchange(x_is_plain, false); }
    // Whether check_latest has missed the last cut in the bucket since this was last called.
    bool take_loss() { return std::exchange(x_has_lost_last, false); }

    // The window does not pass a cut while it is being checked, or a slow check would never end.
    void set_checked(std::optional<std::int64_t> number) { x_checked = number; }
    bool would_pass_check(std::int64_t first) const { return x_checked && first > *x_checked; }

    // Makes the next controller accept all cuts in the bucket, and go on from none of them.
    // Returns the highest leader epoch that the last of them knows.
    static Job<std::int32_t> begin_anew(ControlContext& context, archive::Backup backup);
    // Makes it go on from none of the cuts so far.
    static Job<> end(ControlContext& context);

 private:
    void warn(const events::Kind& kind, std::string what);
    Job<> read_head();
    Job<> note_conflict(archive::CutName foreign, archive::CutName newest);
    Job<> load_last(std::vector<archive::CutName> cuts);
    Job<> write_head(kafka::BackupHead head);
    bool needs_full_cut(std::int64_t time_ms) const;

    ControlContext& x_context;
    archive::Backup x_backup;
    kafka::BackupHead x_head;
    Shared<archive::Cut> x_last;
    std::optional<archive::CutName> x_last_whole;
    archive::CutName x_whole_at_opening;  // the newest whole cut in the bucket, whether void or not
    std::map<std::string, Instant> x_warnings;
    std::optional<std::int64_t> x_checked;
    bool x_has_lost_last = false;
    bool x_is_open = false;
    bool x_is_plain = false;
    bool x_is_in_doubt = true;  // also before this controller's first cut, and after a failed write
};

// How long an idle cluster goes without a cut, and a busy one without a full cut.
std::int64_t idle_millis_max(const settings::BackupSettings& settings);

}  // namespace millrace::broker::backup
