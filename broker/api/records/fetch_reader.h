// Reads the partitions of one Fetch request. It never waits for a disk: a partition whose records
// are not at hand is read on a thread, and a later attempt uses the result.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/api/call/handlers.h"
#include "broker/api/records/empty_stretches.h"
#include "broker/log/partition/record_reader.h"

namespace millrace::broker::api {

using AskedTopic = kafka::FetchRequest::Topic;
using AskedPartition = kafka::FetchRequest::Topic::Partition;

// Fetch versions below this one carry messages of magic 0 and 1.
inline constexpr std::int16_t kMessageSetsBelow = 4;
// The most bytes of records that one such response converts.
inline constexpr std::uint64_t kConvertedBytesMax = 8 << 20;

// The broker that sends the request; below 0 for a consumer.
std::int32_t follower_of(const kafka::FetchRequest& request, std::int16_t version);

// One attempt to answer: what there is now, without waiting.
struct FetchAttempt {
    // A partition that the client may read. The pointer is valid in this turn only.
    struct Served {
        replica::Partition* partition = nullptr;
        const AskedTopic* topic = nullptr;
        const AskedPartition* asked = nullptr;
        std::uint64_t bytes = 0;
        bool is_at_end = false;
    };

    kafka::FetchResponse response;
    std::vector<FilePiece> pieces;
    std::vector<Bytes> converted;  // what records of the response show in old versions
    std::map<const AskedPartition*, Stretch> stretches;  // what they were made of
    std::uint64_t bytes = 0;
    std::vector<Served> served;
    std::vector<replica::Partition*> failed;  // those of the served ones that could not be read
    // For each partition of the request: itself when the client has read all of it, or null.
    std::vector<replica::Partition*> at_end;
    bool has_gaps = false;  // partitions of an old client have to be read further on
    bool is_final = false;  // an error, or more records behind those: to wait would bring nothing

    // When the oldest read began that is still on a thread, and what the reads there may yield.
    std::optional<Instant> reading_since;
    bool reads_disk = false;  // some of these reads are not reads of the bucket
    std::uint64_t expected_bytes = 0;
    std::uint64_t expected_urgent_bytes = 0;
    std::uint64_t expected_remote_bytes = 0;
    // The first read of the bucket that has yielded nothing. The pointer is valid in this turn only.
    std::optional<std::pair<replica::Partition*, log::RecordRequest>> put_off;
    bool has_remote_records = false;
    bool has_fresh_records = false;  // that needed no thread, or only an urgent read
    // There is something to tell that does not depend on a disk that is still being read.
    bool has_news = false;
};

class FetchReader {
 public:
    // The references outlive it. on_reads_done is called when a log directory has finished all its
    // urgent reads for this request, or all its others. It may destroy the reader.
    FetchReader(Services& services, const kafka::FetchRequest& request,
                const Call<kafka::FetchRequest>& call, std::function<void()> on_reads_done);
    ~FetchReader();
    FetchReader(const FetchReader&) = delete;
    FetchReader& operator=(const FetchReader&) = delete;

    bool is_follower() const { return x_follower >= 0; }
    // The bytes of records that a response may have.
    std::uint64_t limit() const { return x_limit; }
    FetchAttempt read_all();
    // The error that all partitions of the topic get, if any.
    kafka::ErrorCode check_topic(const AskedTopic& topic) const {
        return check_name(name_of(topic));
    }

    struct Growth {
        replica::Partition* partition = nullptr;
        std::optional<std::uint64_t> bytes;  // absent if only read_all can tell
        bool is_final = false;
    };
    // How much one partition has for the client now.
    Growth measure(const AskedTopic& topic, const AskedPartition& asked);

    // The fetch waits for more records. A finished read is used again only if its log stays as it is.
    void note_waiting();
    // Ends all reads. Those that the response does not carry are parked for the next fetch.
    void finish(bool is_attempt_sent);

 private:
    using PartitionResponse = kafka::FetchResponse::Topic::Partition;
    // Reads that wait behind each other: the threads of their log directory, and their urgency.
    using Line = std::pair<runtime::ThreadGroup, bool>;

    struct Read {
        std::shared_ptr<log::BackgroundRead> read;
        Line line{};
        bool is_used = false;  // by the latest attempt
        bool is_old = false;   // the fetch has waited for more records since
    };

    bool is_repair() const;
    bool may_read_followers() const;
    const std::string* name_of(const AskedTopic& topic) const;
    kafka::ErrorCode check_name(const std::string* topic) const;
    std::int64_t bound_of(const replica::Partition& partition) const;
    kafka::ErrorCode check_position(const replica::Partition& partition,
                                    const AskedPartition& asked, PartitionResponse& answer) const;
    replica::Partition* admit(const AskedTopic& topic, const AskedPartition& asked,
                              FetchAttempt& attempt, PartitionResponse& answer);
    void fill_leader_hint(const std::string& topic, FetchAttempt& attempt,
                          PartitionResponse& answer) const;
    std::optional<log::RecordRequest> request_for(replica::Partition& partition,
                                                  const AskedPartition& asked,
                                                  std::uint64_t bytes_so_far) const;
    Result<log::Records> find_records(replica::Partition& partition,
                                      const log::RecordRequest& request, FetchAttempt& attempt);
    Read& start_read(replica::Partition& partition, const log::RecordRequest& request);
    void insist(FetchAttempt& attempt);
    void forget(Read& read);
    void read_records(replica::Partition& partition, const AskedPartition& asked,
                      FetchAttempt& attempt, PartitionResponse& answer);

    Services& x_services;
    const kafka::FetchRequest& x_request;
    const Call<kafka::FetchRequest>& x_call;
    std::function<void()> x_on_reads_done;
    std::int32_t x_follower;  // the broker that replicates; negative for a consumer
    std::uint64_t x_limit = 0;
    bool x_is_noted = false;  // the leader knows what the follower has
    bool x_has_insisted = false;
    int x_attempts = 0;  // since the fetch last waited for more records
    std::map<kafka::TopicPartition, Read> x_reads;
    std::map<Line, std::size_t> x_unfinished;  // the number of reads in each line
};

}  // namespace millrace::broker::api
