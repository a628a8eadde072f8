#include "coordinator/zab/quorum_view.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lib/base/check.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::coordinator::zab {
namespace {

constexpr std::int64_t kWeightMax = 1 << 30;  // so that sums of weights stay far from their limit

std::unexpected<Error> wrong(const Property& setting, std::string_view why) {
    return fail(Errc::invalid_argument, fmt::format("{}={}: {}", setting.key, setting.value, why));
}

// N of "server.N", "group.N" and "weight.N".
std::optional<std::int64_t> number_of(std::string_view key) {
    const std::size_t dot = key.find('.');
    if (dot == std::string_view::npos) {
        return std::nullopt;
    }
    const std::optional<std::int64_t> number = java::parse_int64(key.substr(dot + 1));
    return number && *number >= 0 ? number : std::nullopt;
}

bool is_of_view(std::string_view key) {
    return key.starts_with("server.") || key.starts_with("group") || key.starts_with("weight") ||
           key == "version";
}

std::optional<std::int64_t> parse_version(std::string_view text) {
    const auto version = parse_integer<std::int64_t>(java::trim(text), 16);
    return version && *version >= 0 ? version : std::nullopt;
}

}  // namespace

Result<QuorumView> QuorumView::parse(std::string_view text) {
    const std::vector<Property> settings = TRY(parse_properties(text));
    for (const Property& setting : settings) {
        if (!is_of_view(setting.key)) {
            return wrong(setting, "unknown here; allowed: server.N, group.N, weight.N, version");
        }
    }
    return from_settings(settings);
}

Result<QuorumView> QuorumView::from_settings(std::span<const Property> settings) {
    QuorumView view;
    for (const Property& setting : settings) {
        if (is_of_view(setting.key)) {
            TRY(view.add(setting));
        }
    }
    TRY(view.finish());
    return view;
}

Result<QuorumView> QuorumView::parse_foreign(std::string_view text) {
    QuorumView view = TRY(parse(text));
    if (view.voters().empty()) {
        return fail(Errc::invalid_argument, "a configuration without a participant");
    }
    return view;
}

Result<QuorumView> QuorumView::of_transaction(const tree::TxnHeader& header, BytesView record) {
    wire::Reader in(record);
    tree::read_text(in);  // the path, /zookeeper/config
    const std::string_view text = as_text(tree::read_buffer(in));
    if (!in.ok()) {
        return fail(Errc::malformed,
                    fmt::format("reconfiguration {:#x} is cut short", header.zxid));
    }
    QuorumView view = TRY(parse_foreign(text));
    view.set_version(header.zxid);
    return view;
}

Status QuorumView::add(const Property& setting) {
    if (setting.key == "version") {
        const std::optional<std::int64_t> version = parse_version(setting.value);
        if (!version) {
            return wrong(setting, "a version is a hexadecimal number");
        }
        x_version = *version;
        return {};
    }
    const std::optional<std::int64_t> number = number_of(setting.key);
    if (!number) {
        return wrong(setting, "the key ends with a dot and a number, 0 or more");
    }
    if (setting.key.starts_with("server.")) {
        x_servers[*number] = TRY(QuorumServer::parse(*number, setting.value));
        return {};
    }
    if (setting.key.starts_with("group")) {
        return add_group(*number, setting.value);
    }
    const std::optional<std::int64_t> weight = java::parse_int64(setting.value);
    if (!weight || *weight < 0 || *weight > kWeightMax) {
        return wrong(setting, fmt::format("a weight is a number from 0 to {}", kWeightMax));
    }
    x_weights[*number] = *weight;
    return {};
}

Status QuorumView::add_group(std::int64_t id, std::string_view members) {
    const auto refuse = [&](std::string_view why) {
        return fail(Errc::invalid_argument, fmt::format("group.{}={}: {}", id, members, why));
    };
    std::set<ServerId>& group = x_groups[id];
    for (std::string_view rest = members; !rest.empty();) {
        const std::size_t colon = std::min(rest.find(':'), rest.size());
        const std::optional<std::int64_t> member = java::parse_int64(rest.substr(0, colon));
        if (!member) {
            return refuse("a group is a list of server numbers with : between them");
        }
        for (const auto& [other, servers] : x_groups) {
            if (servers.contains(*member)) {
                return refuse(fmt::format("server {} is in group {} already", *member, other));
            }
        }
        group.insert(*member);
        rest.remove_prefix(std::min(colon + 1, rest.size()));
    }
    return {};
}

// Joins what the lines said one by one.
Status QuorumView::finish() {
    for (const auto& [id, server] : x_servers) {
        if (server.type == LearnerType::participant) {
            x_voters.insert(id);
        }
    }
    if (x_voters.empty() && !x_servers.empty()) {
        return fail(Errc::invalid_argument,
                    "every server.N is an observer; an ensemble needs a participant");
    }
    if (x_groups.empty() && x_weights.empty()) {
        return {};
    }
    std::set<ServerId> grouped;
    for (const auto& [id, members] : x_groups) {
        grouped.insert(members.begin(), members.end());
    }
    for (const ServerId voter : x_voters) {
        if (!grouped.contains(voter)) {
            return fail(Errc::invalid_argument,
                        fmt::format("server.{} is in no group; with group.N or weight.N every "
                                    "participant belongs to a group",
                                    voter));
        }
        x_weights.try_emplace(voter, 1);
    }
    for (const ServerId member : grouped) {
        if (!x_weights.contains(member)) {
            return fail(Errc::invalid_argument,
                        fmt::format("a group names server {}, which is no participant", member));
        }
    }
    return {};
}

QuorumView QuorumView::with_server(QuorumServer server) const {
    CHECK(!x_servers.contains(server.id), "it has a line already");
    QuorumView view = *this;
    server.type = LearnerType::participant;
    if (view.x_groups.empty()) {  // a majority is a quorum, as in one group of equal weights
        view.x_groups.emplace(1, view.x_voters);
        for (const ServerId voter : view.x_voters) {
            view.x_weights.emplace(voter, 1);
        }
    }
    view.x_groups.begin()->second.insert(server.id);
    view.x_weights.emplace(server.id, 0);
    view.x_voters.insert(server.id);
    view.x_servers.emplace(server.id, std::move(server));
    return view;
}

LearnerType QuorumView::type_of(ServerId id) const {
    const auto line = x_servers.find(id);
    return line == x_servers.end() ? LearnerType::participant : line->second.type;
}

std::int64_t QuorumView::weight(ServerId id) const {
    if (!is_voter(id)) {
        return 0;
    }
    return x_groups.empty() ? 1 : x_weights.at(id);
}

bool QuorumView::is_quorum(const std::set<ServerId>& ids) const {
    return is_quorum_if([&ids](ServerId id) { return ids.contains(id); });
}

bool QuorumView::is_quorum_if(const std::function<bool(ServerId)>& is_in) const {
    if (x_groups.empty()) {
        const auto votes =
            static_cast<std::size_t>(std::ranges::count_if(x_voters, std::ref(is_in)));
        return votes > x_voters.size() / 2;
    }
    std::size_t counting = 0;
    std::size_t won = 0;
    for (const auto& [id, members] : x_groups) {
        std::int64_t all = 0;  // an observer with a weight counts here, as in Java
        std::int64_t present = 0;
        for (const ServerId member : members) {
            all += x_weights.at(member);
            present += is_voter(member) && is_in(member) ? x_weights.at(member) : 0;
        }
        counting += all > 0 ? 1 : 0;
        won += present > all / 2 ? 1 : 0;
    }
    return won > counting / 2;
}

std::string QuorumView::to_string() const {
    std::string text;
    for (const auto& [id, server] : x_servers) {
        text += fmt::format("server.{}={}\n", id, server.to_string());
    }
    for (const auto& [id, members] : x_groups) {
        text += fmt::format("group.{}={}\n", id, fmt::join(members, ":"));
    }
    for (const auto& [id, weight] : x_weights) {
        text += fmt::format("weight.{}={}\n", id, weight);
    }
    return text + fmt::format("version={:x}", x_version);
}

void QuorumView::invariants() const {
    for (const ServerId voter : x_voters) {
        CHECK(x_servers.contains(voter), "a voter without a server line");
        CHECK(x_servers.at(voter).type == LearnerType::participant, "an observer votes");
        CHECK(x_groups.empty() || x_weights.contains(voter), "a voter without a weight");
    }
    // Two disjoint sets of voters are never both a quorum: neither are a set and what it leaves out.
    std::set<ServerId> some;
    std::set<ServerId> others = x_voters;
    for (const ServerId voter : x_voters) {
        some.insert(voter);
        others.erase(voter);
        CHECK(!is_quorum(some) || !is_quorum(others), "two quorums without a common server");
    }
}

void QuorumView::keep_addresses(const QuorumView& known) {
    const auto is_everywhere = [](const PeerAddress& address) {
        return is_wildcard_host(address.host);
    };
    for (auto& [id, server] : x_servers) {
        const auto before = known.x_servers.find(id);
        if (before != known.x_servers.end() &&
            std::ranges::any_of(server.addresses, is_everywhere)) {
            server.addresses = before->second.addresses;
        }
    }
}

void QuorumViews::propose(QuorumView view) {
    view.keep_addresses(*committed);
    proposed = view.version() > committed->version()
                   ? std::make_shared<const QuorumView>(std::move(view))
                   : nullptr;
}

bool QuorumViews::activate(QuorumView view) {
    if (view.version() <= committed->version()) {
        return false;
    }
    view.keep_addresses(*committed);
    committed = std::make_shared<const QuorumView>(std::move(view));
    if (proposed != nullptr && proposed->version() <= committed->version()) {
        proposed = nullptr;
    }
    return true;
}

const QuorumServer* QuorumViews::line_of(ServerId id) const {
    for (const auto* view : {committed.get(), proposed.get()}) {
        if (view != nullptr && view->servers().contains(id)) {
            return &view->servers().at(id);
        }
    }
    return nullptr;
}

std::int64_t QuorumViews::last_version() const {
    return proposed != nullptr ? proposed->version() : committed->version();
}

bool QuorumViews::is_voter(ServerId id) const {
    return committed->is_voter(id) || (proposed != nullptr && proposed->is_voter(id));
}

std::set<ServerId> QuorumViews::voters() const {
    std::set<ServerId> all = committed->voters();
    if (proposed != nullptr) {
        all.insert(proposed->voters().begin(), proposed->voters().end());
    }
    return all;
}

bool QuorumViews::may_lead(ServerId id) const {
    return committed->weight(id) > 0;
}

bool QuorumViews::is_quorum(const std::set<ServerId>& ids) const {
    return committed->is_quorum(ids) && (proposed == nullptr || proposed->is_quorum(ids));
}

bool QuorumViews::is_quorum_if(const std::function<bool(ServerId)>& is_in) const {
    return committed->is_quorum_if(is_in) && (proposed == nullptr || proposed->is_quorum_if(is_in));
}

}  // namespace millrace::coordinator::zab
