#include "broker/group/effect.h"

#include <algorithm>
#include <array>

namespace millrace::broker::group {
namespace {

std::string line_of(const JoinResponse& response) {
    std::string line = fmt::format("join error={} member={} generation={} protocol={} leader={}",
                                   name_of(response.error), response.member_id, response.generation,
                                   response.protocol_name.value_or("-"), response.leader);
    for (const JoinedMember& member : response.members) {
        line += fmt::format(" +{}", member.member_id);
    }
    return response.skip_assignment ? line + " skip-assignment" : line;
}

std::string line_of(const SyncResponse& response) {
    return fmt::format("sync error={} assignment={}", name_of(response.error),
                       as_text(response.assignment));
}

std::string line_of_errors(std::string_view what, const std::vector<ErrorCode>& errors) {
    std::string line(what);
    for (const ErrorCode error : errors) {
        line += fmt::format(" {}", name_of(error));
    }
    return line;
}

std::string line_of(const LeaveResponse& response) {
    return line_of_errors(fmt::format("leave error={}", name_of(response.error)), response.members);
}

std::string line_of(const CommitResponse& response) {
    return line_of_errors("commit", response.offsets);
}

std::string line_of(const DeleteGroupResponse& response) {
    return fmt::format("delete-group error={}", name_of(response.error));
}

std::string line_of(const DeleteOffsetsResponse& response) {
    return line_of_errors(fmt::format("delete-offsets error={}", name_of(response.error)),
                          response.partitions);
}

std::string line_of(const ConsumerHeartbeatResponse& response) {
    return fmt::format("consumer-heartbeat error={} member={} epoch={}", name_of(response.error),
                       response.member_id.value_or("-"), response.member_epoch);
}

std::string line_of(const StoredResponse& response) {
    return fmt::format("stored error={}", name_of(response.error));
}

}  // namespace

std::string_view name_of(GroupType type) {
    constexpr std::array<std::string_view, 3> kNames{"classic", "consumer", "share"};
    return kNames.at(static_cast<std::size_t>(type));
}

void append_effects(std::vector<Effect>& to, std::vector<Effect> more) {
    std::ranges::move(more, std::back_inserter(to));
}

Response with_error(Response response, ErrorCode error) {
    std::visit(
        [error](auto& answer) {
            if constexpr (requires { answer.error; }) {
                answer = std::remove_reference_t<decltype(answer)>();
                answer.error = error;
            } else {
                answer.offsets.assign(answer.offsets.size(), error);
            }
        },
        response);
    return response;
}

std::string to_string(const Effect& effect) {
    if (const auto* respond = std::get_if<Respond>(&effect)) {
        return fmt::format(
            "respond {} {}", respond->token.value(),
            std::visit([](const auto& response) { return line_of(response); }, respond->response));
    }
    const auto& append = std::get<Append>(effect);
    std::size_t tombstones = 0;
    for (const GroupRecord& record : append.records) {
        tombstones += record.value ? 0 : 1;
    }
    return fmt::format("append {} partition={} records={} tombstones={}", append.ticket.value(),
                       append.partition, append.records.size(), tombstones);
}

}  // namespace millrace::broker::group
