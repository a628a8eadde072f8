// The answers of AlterReplicaLogDirs.
#include "tests/support/lone_broker.h"

namespace log_dirs_test {

using namespace millrace;
using namespace millrace::broker::testing;

TEST_CASE("AlterReplicaLogDirs has Kafka's errors") {
    LoneBroker broker;
    broker.lead("t", 2);
    const auto move = [&](const std::string& topic, std::int32_t partition, const char* path) {
        kafka::AlterReplicaLogDirsRequest request;
        request.dirs.push_back({path, {{topic, {partition}}}});
        return kafka::error_from_wire(
            broker.ask(request, 2).value().results.at(0).partitions.at(0).error_code);
    };
    REQUIRE(move("t", 0, "/logs") == ErrorCode::none);
    REQUIRE(move("t", 0, "/logs/") == ErrorCode::none);
    REQUIRE(move("t", 0, "/other") == ErrorCode::log_dir_not_found);
    REQUIRE(move("t", 2, "/logs") == ErrorCode::unknown_topic_or_partition);
    REQUIRE(move(std::string(214, 't'), 0, "/logs") == ErrorCode::invalid_topic_exception);
    REQUIRE(broker.replicas->stop({"t", kafka::PartitionId(1)}, true));
    REQUIRE(move("t", 1, "/logs") == ErrorCode::replica_not_available);
    broker.directory->find({"t", kafka::PartitionId(0)})->take_offline({Errc::io_error, "broken"});
    REQUIRE(move("t", 0, "/logs") == ErrorCode::kafka_storage_error);
}

// A broker with two log directories, and a partition in the first.
struct MovingBroker : LoneBroker {
    using Request = kafka::AlterReplicaLogDirsRequest;

    MovingBroker() : LoneBroker({}, Disks::two) {
        lead("t");
        REQUIRE(directory->find({"t", kafka::PartitionId(0)}) != nullptr);
    }

    std::shared_ptr<KeptExchange> move_to(const char* destination) {
        Request request;
        request.dirs.push_back({destination, {{"t", {0}}}});
        return offer(request, 2);
    }

    // Lets the disk work until the answer is there, and no longer.
    ErrorCode outcome_of(const KeptExchange& exchange) {
        for (loop.run_until_idle(); !exchange.answer; loop.run_until_idle()) {
            REQUIRE(disk.run_one());
        }
        return kafka::error_from_wire(
            answer_of<Request>(exchange).value().results.at(0).partitions.at(0).error_code);
    }

    void break_second_disk() {
        files.set_fault([](std::string_view, const std::string& path) {
            return path.starts_with(kSecondLogs) ? std::optional(Error{Errc::io_error, "broken"})
                                                 : std::nullopt;
        });
    }

    bool is_moving() {
        return second_directory->find_future({"t", kafka::PartitionId(0)}) != nullptr;
    }
};

TEST_CASE_METHOD(MovingBroker, "a move that was acknowledged resumes after a loss of power") {
    std::set<std::string> synced;
    files.set_fault([&](std::string_view operation, const std::string& path) {
        if (operation == "sync_directory") {
            synced.insert(path);
        }
        return std::optional<Error>();
    });
    REQUIRE(outcome_of(*move_to(kSecondLogs)) == ErrorCode::none);
    files.set_fault(nullptr);
    REQUIRE(synced.contains(kSecondLogs));
    crash();
    REQUIRE(is_moving());
}

TEST_CASE_METHOD(MovingBroker, "a move that was cancelled does not resume after a loss of power") {
    REQUIRE(outcome_of(*move_to(kSecondLogs)) == ErrorCode::none);
    disk.run_until_idle();
    REQUIRE(outcome_of(*move_to(kLogs)) == ErrorCode::none);
    crash();
    REQUIRE_FALSE(is_moving());
}

TEST_CASE_METHOD(MovingBroker, "the client repeats a move that a slow disk has not stored") {
    const auto first = move_to(kSecondLogs);
    loop.advance(5s);
    REQUIRE(outcome_of(*first) == ErrorCode::replica_not_available);
    const auto second = move_to(kSecondLogs);
    REQUIRE_FALSE(second->answer);
    REQUIRE(outcome_of(*second) == ErrorCode::none);
    REQUIRE(is_moving());
}

TEST_CASE_METHOD(MovingBroker, "a move fails if its directory cannot be stored") {
    break_second_disk();
    REQUIRE(outcome_of(*move_to(kSecondLogs)) == ErrorCode::kafka_storage_error);
}

TEST_CASE_METHOD(MovingBroker, "a cancellation fails if the copy cannot be removed") {
    REQUIRE(outcome_of(*move_to(kSecondLogs)) == ErrorCode::none);
    disk.run_until_idle();
    break_second_disk();
    REQUIRE(outcome_of(*move_to(kLogs)) == ErrorCode::kafka_storage_error);
}

TEST_CASE_METHOD(MovingBroker, "a slow disk does not fail the moves that are stored already") {
    lead("u");
    const char* const present =
        directory->find({"u", kafka::PartitionId(0)}) != nullptr ? kLogs : kSecondLogs;
    Request request;
    request.dirs = {{kSecondLogs, {{"t", {0}}}}, {present, {{"u", {0}}}}};
    const auto exchange = offer(request, 2);
    loop.advance(5s);
    REQUIRE(outcome_of(*exchange) == ErrorCode::replica_not_available);
    REQUIRE(answer_of<Request>(*exchange)->results.at(1).partitions.at(0).error_code == 0);
}

}  // namespace log_dirs_test
