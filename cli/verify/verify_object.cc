#include "cli/verify/verify_object.h"

#include <fmt/format.h>

#include "broker/log/format/producer_state.h"
#include "broker/tier/format/segment_index.h"

namespace millrace::cli {
namespace {

namespace bucket = broker::bucket;

Status check_label(BytesView bytes, const bucket::RemoteSegment& segment) {
    if (bucket::label_bytes_of(bytes) != bytes.size()) {
        return fail(Errc::malformed, "it ends with a wrong size");
    }
    bucket::RemoteSegment own =
        TRY(bucket::decode_label(bytes, segment.name(), segment.object_bytes())).recent.front();
    // A label does not know of a later cut.
    if (segment.is_cut && segment.end_offset < own.end_offset) {
        own.end_offset = segment.end_offset;
        own.stable_offset = segment.stable_offset;
        own.is_cut = true;
    }
    return own == segment ? Status() : fail(Errc::malformed, "it contradicts the manifest");
}

Status check_state(BytesView bytes, const bucket::RemoteSegment& segment) {
    TRY(broker::log::decode_producer_snapshot(TRY(bucket::decode_state(bytes, segment.stamp))));
    return {};
}

Result<bucket::SegmentIndex> check_trailer(BytesView bytes, const bucket::RemoteSegment& segment) {
    bucket::SegmentIndex index = TRY(
        with_context("the index", bucket::decode_index(bytes.first(segment.index_bytes), segment)));
    TRY(with_context(
        "the state of the producers",
        check_state(bytes.subspan(segment.index_bytes, segment.state_bytes), segment)));
    TRY(with_context("the label", check_label(bytes.last(segment.label_bytes), segment)));
    return index;
}

Result<std::string> as_finding(const Error& error) {
    return error.code == Errc::unsupported ? Result<std::string>(fail(error)) : error.message;
}

}  // namespace

jobs::Job<std::string> verify_object(bucket::StoreAccess& store, std::string key,
                                     bucket::RemoteSegment segment, bool reads_records) {
    const std::uint64_t size = CO_TRY(co_await store.size_of(key));
    if (size != segment.object_bytes()) {
        co_return fmt::format("the object has {} bytes, and the manifest says {}", size,
                              segment.object_bytes());
    }
    const SharedBytes trailer =
        CO_TRY(co_await store.get_range(key, {segment.bytes, size - segment.bytes}));
    const Result<bucket::SegmentIndex> index = check_trailer(trailer.view(), segment);
    if (!index) {
        co_return as_finding(index.error());
    }
    for (std::size_t i = 0; reads_records && i < index->blocks.size(); ++i) {
        const bucket::Block& block = index->blocks[i];
        const SharedBytes bytes =
            CO_TRY(co_await store.get_range(key, {block.position, block.size}));
        if (const Status checked = bucket::check_block(block, bytes.view()); !checked) {
            co_return checked.error().message;
        }
    }
    co_return std::string();
}

}  // namespace millrace::cli
