#include "broker/log/partition/tier_link.h"

#include "broker/log/files/log_file.h"
#include "broker/log/format/careful_read.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

Result<TierMark> TierLink::load_mark() {
    constexpr std::uint64_t kMarkBytesMax = 4096;
    const std::string path = x_home.path_of(kTierMarkFile);
    const auto bytes = read_replaceable_file(x_home.context().files, path, kMarkBytesMax);
    if (!bytes && bytes.error().code != Errc::too_large) {
        return fail(bytes.error());
    }
    x_is_marked = true;
    const auto mark = decode_tier_mark(bytes ? as_text(*bytes) : "");
    if (!mark) {
        log_warning("log", "{} is damaged: {}; the bucket and the leader tell where the log begins",
                    path, mark.error().message);
    }
    return mark.value_or(TierMark{});
}

Status TierLink::write_mark(const TierMark& mark) {
    x_is_marked = true;
    return x_home.queue()
        ->adopt(std::string(kTierMarkFile), 0)
        ->replace(as_bytes(encode_tier_mark(mark)));
}

Status TierLink::remove_mark() {
    if (!std::exchange(x_is_marked, false)) {
        return {};
    }
    TRY(x_home.queue()->sync_folder());
    TRY(x_home.queue()->remove(std::string(kTierMarkFile)));
    return x_home.queue()->sync_folder();
}

}  // namespace millrace::broker::log
