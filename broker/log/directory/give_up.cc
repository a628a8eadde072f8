#include "broker/log/directory/give_up.h"

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/missing_segments.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/kafka/record.h"

namespace millrace::broker::log {

namespace {

class GiveUp {
 public:
    GiveUp(runtime::FileSystem& files, const GiveUpOrder& order) : x_files(files), x_order(order) {}

    Result<GivenUp> run() {
        TRY(find_segment());
        if (!x_order.is_dry_run) {
            x_output = TRY(open_for_broker(x_files, x_order.directory, x_output_path,
                                           runtime::OpenMode::truncate));
        }
        const Status copied = copy_intact_batches();
        if (x_output) {
            TRY(copied && x_result.was_damaged ? install() : x_files.remove(x_output_path));
        }
        TRY(copied);
        return x_result;
    }

 private:
    std::string path_of(std::string_view name) const { return runtime::join_path(x_folder, name); }

    Result<std::int64_t> checkpoint(std::string_view name) const {
        auto all =
            TRY(read_offset_checkpoint(x_files, runtime::join_path(x_order.directory, name)));
        const auto partition = parse_partition_folder(x_order.partition);
        return all && partition ? (*all)[*partition] : 0;
    }

    Status find_segment() {
        const auto entries = TRY(x_files.list(x_folder));
        if (std::ranges::any_of(entries,
                                [](auto& one) { return one.name.ends_with(kSwapSuffix); })) {
            return fail(Errc::conflict,
                        x_folder + " has unfinished .swap files. Start and stop the broker first");
        }
        x_list.cleaned_to = TRY(checkpoint(kCleanerFile));
        const FolderFacts facts{
            .was_closed = x_files.exists(runtime::join_path(x_order.directory, kCleanShutdownFile)),
            .is_compacted = x_list.cleaned_to > 0,
            .log_start = TRY(checkpoint(kLogStartFile)),
            .cleaned_to = x_list.cleaned_to};
        SegmentCensus census = TRY(take_census(x_files, x_folder, entries, facts));
        x_list.cleaned_to = std::max(x_list.cleaned_to, census.list ? census.list->cleaned_to : 0);
        x_list.is_tiered = census.list && census.list->is_tiered;
        x_exists = census.present.contains(x_order.base_offset);
        x_list.sizes = std::move(census.present);
        x_list.sizes.merge(census.missing);
        if (census.missing_tail) {
            x_list.sizes.emplace(*census.missing_tail, 0);
        }
        if (!x_list.sizes.contains(x_order.base_offset)) {
            return fail(Errc::not_found, x_path + " is not a segment of this log. Name the file " +
                                             "that the broker or 'millrace verify' has reported");
        }
        const std::int64_t recovery_point = TRY(checkpoint(kRecoveryPointFile));
        x_epochs_end = facts.was_closed ? INT64_MAX : recovery_point;
        x_end = std::max(recovery_point, TRY(checkpoint(kHighWatermarkFile)));
        if (const auto next = x_list.sizes.upper_bound(x_order.base_offset);
            next != x_list.sizes.end()) {
            x_end = x_limit = std::min(x_limit, next->first);
        }
        if (const auto text = x_files.read_file(path_of(kLeaderEpochFile), kCheckpointBytesMax)) {
            x_epochs = decode_leader_epochs(as_text(*text)).value_or(LeaderEpochs());
        }
        return {};
    }

    // After a crash, only the batches tell the epochs from the recovery point on.
    Result<std::optional<BatchHeader>> next_intact(BatchCursor& cursor) {
        static const LeaderEpochs kUnknown;
        const bool is_known = x_next_offset < x_epochs_end;
        cursor.expect_epochs(is_known ? x_epochs : kUnknown);
        const auto header = TRY(cursor.next_intact());
        if (header && header->base_offset >= x_epochs_end &&
            header->leader_epoch != x_epochs.epoch_at(header->base_offset)) {
            x_epochs.assign(header->leader_epoch, header->base_offset);
        }
        return header;
    }

    Status copy_intact_batches() {
        const std::uint64_t size = x_exists ? x_list.sizes.at(x_order.base_offset) : 0;
        const auto file =
            std::make_shared<FileQueue>(std::make_shared<OpenFiles>(x_files, 1), x_folder)
                ->adopt(segment_file_name(x_order.base_offset, kLogSuffix), size);
        x_result.was_damaged = !x_exists;
        for (std::optional<std::uint64_t> position = 0; position;) {
            BatchCursor cursor(file, *position, size);
            cursor.expect_offsets(x_next_offset, x_limit);
            cursor.verify_checksums();
            while (const auto header = TRY(next_intact(cursor))) {
                // A compressed message of the old formats bears the offset of the last one in it.
                if (position > 0U && position == cursor.batch_position() && header->magic >= 2) {
                    TRY(fill_up_to(header->base_offset));
                }
                TRY(write(TRY(cursor.batch())));
                x_next_offset = header->next_offset();
            }
            x_result.was_damaged |= cursor.fault().has_value();
            // Offset 0 cannot follow other batches, so zeros have run into such a header.
            position = TRY(find_intact_batch(file, cursor.position() + 1, size,
                                             std::max<std::int64_t>(x_next_offset, 1), x_limit));
        }
        return fill_up_to(std::min(x_end, x_limit));
    }

    // Writes an empty batch for each leader epoch.
    Status fill_up_to(std::int64_t end) {
        if (x_next_offset < end) {
            x_result.was_damaged = true;
            x_result.ranges.emplace_back(x_next_offset, end - 1);
        }
        while (x_next_offset < end) {
            const auto later = x_epochs.start_after(x_next_offset);
            kafka::BatchOptions options;
            options.base_offset = kafka::Offset(x_next_offset);
            options.partition_leader_epoch =
                kafka::LeaderEpoch(std::max(x_epochs.epoch_at(x_next_offset), 0));
            x_next_offset = std::min(end, later ? later->start_offset : end);
            options.last_offset = kafka::Offset(x_next_offset - 1);
            TRY(write(kafka::RecordBatchBuilder(options).build()));
        }
        return {};
    }

    Status write(BytesView batch) {
        const std::uint64_t position = std::exchange(x_size, x_size + batch.size());
        return x_output ? x_output->write_at(position, batch) : Status{};
    }

    // A start builds the indexes, and after a crash gives the .swap file its name.
    Status install() {
        const std::string swap = x_path + std::string(kSwapSuffix);
        TRY(x_output->sync_data());
        x_list.sizes[x_order.base_offset] = x_size;
        TRY(replace_for_broker(x_files, x_order.directory, path_of(kSegmentListFile),
                               encode_segment_list(x_list)));
        for (const std::string_view suffix : {kOffsetIndexSuffix, kTimeIndexSuffix}) {
            TRY(ignore_missing(
                x_files.remove(path_of(segment_file_name(x_order.base_offset, suffix)))));
        }
        TRY(x_files.rename(x_output_path, swap));
        TRY(x_files.sync_directory(x_folder));
        if (x_exists) {
            const auto entries = TRY(x_files.list(x_folder));
            const auto newest =
                std::ranges::max(entries, {}, &runtime::DirectoryEntry::modified_millis);
            x_result.kept_path =
                path_of(replaced_file_name(x_order.base_offset, newest.modified_millis));
            TRY(x_files.rename(x_path, x_result.kept_path));
        }
        TRY(x_files.rename(swap, x_path));
        return x_files.sync_directory(x_folder);
    }

    runtime::FileSystem& x_files;
    const GiveUpOrder& x_order;
    const std::string x_folder = runtime::join_path(x_order.directory, x_order.partition);
    const std::string x_path = path_of(segment_file_name(x_order.base_offset, kLogSuffix));
    const std::string x_output_path = x_path + std::string(kCleanedSuffix);
    SegmentList x_list;
    LeaderEpochs x_epochs;
    std::int64_t x_epochs_end = 0;
    bool x_exists = false;
    std::int64_t x_end = 0;  // the segment has reached this offset
    std::int64_t x_limit = offset_limit_of(x_order.base_offset);
    std::int64_t x_next_offset = x_order.base_offset;
    std::unique_ptr<runtime::File> x_output;
    std::uint64_t x_size = 0;
    GivenUp x_result;
};

}  // namespace

Result<GivenUp> give_up_records(runtime::FileSystem& files, const GiveUpOrder& order) {
    return GiveUp(files, order).run();
}

}  // namespace millrace::broker::log
