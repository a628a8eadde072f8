// Which cuts of a listing are kept, and which are this cluster's own. Pure.
#pragma once

#include "broker/backup/format/choice.h"
#include "lib/base/time.h"

namespace millrace::broker::archive {

// The cuts that it does not keep may be deleted at any time.
struct Window {
    std::int64_t first = 0;
    std::int64_t spared = -1;  // the last whole cut, if that lies below the first

    bool keeps(std::int64_t number) const { return number >= first || number == spared; }
    auto operator<=>(const Window&) const = default;
    std::string to_string() const;
    static std::optional<Window> parse(std::string_view text);
};

// The last full cut at or before the start of the window, if older ones may go.
std::optional<CutName> choose_oldest_kept(CutNames cuts, const kafka::CutHeader& newest,
                                          std::int64_t window_start_ms, std::int64_t now_ms);
// A window never moves back.
Window move_window(const Window& before, CutNames cuts, std::int64_t first);

// Notes the setting in the header of the cut with this number. After the window was shortened, the
// longer one is halved whenever the cuts that had it are gone.
void note_window(kafka::CutHeader& header, std::int64_t number, std::int64_t window_ms,
                 std::int64_t kept_from);
// How long a jump of the clock or a shorter window deletes nothing.
Duration deletion_delay(std::int64_t longest_window_ms);

// A cut that this cluster cannot have written.
std::optional<CutName> find_foreign(CutNames cuts, const kafka::BackupHead& head);
// Notes a cut before it is written. `last` is the latest one that is known to be stored.
void claim(kafka::BackupHead& head, const CutName& last, const CutName& next);
// Whether two copies of the cluster have each written a cut with this number.
bool is_contested(CutNames cuts, std::int64_t number);

}  // namespace millrace::broker::archive
