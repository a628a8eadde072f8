#include "cli/kafka/verbs/verb.h"

#include "cli/frame/profiles.h"
#include "cli/frame/terminal_json.h"
#include "cli/kafka/verbs/json_tables.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

bool is_listed(std::string_view word, std::string_view list) {
    return std::ranges::count(split_text(list, ','), word) > 0;
}

// Prints the help, or says why the words name no verb.
int without_verb(const Noun& noun, const Invocation& invocation) {
    std::string summary = "Actions:";
    std::vector<std::string> names;
    for (const Verb& verb : noun.verbs) {
        names.emplace_back(split_text(verb.words, ',').front());
        summary += fmt::format("\n  {:<24} {}", fmt::format("{} {}", names.back(), verb.operands),
                               verb.doc);
    }
    summary +=
        fmt::format("\n\n'{} <action> --help' shows the options of an action.", invocation.program);
    const std::string first = invocation.words.empty() ? "-" : invocation.words.front();
    if (!first.starts_with('-')) {
        return usage_error(invocation,
                           fmt::format("There is no action '{}'{}", unicode::excerpt(first),
                                       suggestion(first, names)));
    }
    const Usage usage{.program = invocation.program,
                      .summary = summary,
                      .operands = "<action>",
                      .examples = noun.examples,
                      .is_everyday = true,
                      .without_cluster = "*"};
    const auto options = read_options(usage, invocation);
    return options
               ? usage_error(invocation, fmt::format("Name an action: {}.", fmt::join(names, ", ")))
               : options.error();
}

// If two options have the same letter, the first one keeps it.
std::vector<Option> options_of_verb(const Noun& noun, const Verb& verb) {
    std::vector<Option> taken;
    for (Option option : noun.options) {
        const auto names_it = [&option](const Verb& one) {
            return is_listed(option.same_as.empty() ? option.name : option.same_as, one.options);
        };
        if (names_it(verb) || std::ranges::none_of(noun.verbs, names_it)) {
            option.letter = find_by(taken, option.letter, &Option::letter) ? '\0' : option.letter;
            taken.push_back(option);
        }
    }
    return taken;
}

Status check_operands(const Verb& verb, const std::vector<std::string>& operands) {
    if (operands.size() > 1 && !verb.operands.contains("...")) {
        return invalid("Give only one {}.", trim_text(verb.operands, "[]"));
    }
    const bool needs_one = !verb.operands.empty() && !verb.operands.starts_with('[');
    if ((needs_one && operands.empty()) || std::ranges::count(operands, "") > 0) {
        return invalid("{} is missing or empty.", trim_text(verb.operands, "[]."));
    }
    return {};
}

OpenedSession open_for_verb(const Options& options) {
    auto session = TRY(AdminSession::open(options));
    const auto answer = std::make_shared<std::optional<Status>>();
    session->cluster().refresh(std::vector<std::string>{},
                               [answer](const Status& got) { *answer = got; });
    session->runner().run_until([&answer] { return answer->has_value(); }, kVerbPatience);
    TRY(with_context(cluster_name(options),
                     answer->value_or(fail(Errc::timed_out, "no broker has answered"))));
    return session;
}

Result<int> run_for_operands(const Verb& verb, VerbCall& call, const Invocation& invocation) {
    std::vector<std::string> names = call.options.operands();
    if (names.empty() || verb.operands.starts_with('[')) {
        names.resize(1);
    }
    int code = exit_ok;
    for (std::string& name : names) {
        call.name = std::move(name);
        if (const Status done = verb.run(call); !done) {
            code = failure(invocation, unicode::visible(done.error().message));
        }
    }
    const bool is_empty = call.rows.empty();
    const std::string json = call.rows.close();
    if (!is_empty || (code == exit_ok && call.options.has("json"))) {
        fmt::print("{}", call.options.has("json") ? json_for_terminal(json) + '\n'
                                                  : TRY(json_tables(json)));
    } else if (code == exit_ok) {
        fmt::print(stderr, "{}: nothing was found{}.\n", invocation.program,
                   call.session ? " on " + cluster_name(call.options) : "");
    }
    return std::fflush(stdout) == 0 ? code : failure(invocation, "cannot write the output");
}

}  // namespace

Status VerbCall::report(std::string_view status) {
    rows.add(ObjectText()
                 .shown("name", name)
                 .text("status", status)
                 .text("cluster", cluster_name(options))
                 .close());
    return {};
}

Result<int> run_verb(const Noun& noun, const Invocation& invocation) {
    const auto verb = std::ranges::find_if(noun.verbs, [&invocation](const Verb& one) {
        return !invocation.words.empty() && is_listed(invocation.words.front(), one.words);
    });
    if (verb == noun.verbs.end()) {
        return without_verb(noun, invocation);
    }
    Invocation own = invocation;
    own.program += " " + own.words.front();
    own.words.erase(own.words.begin());
    const std::vector<Option> taken = options_of_verb(noun, *verb);
    const auto options =
        read_options({.program = own.program,
                      .summary = verb->doc,
                      .options = taken,
                      .operands = verb->operands,
                      .is_everyday = true,
                      .without_cluster = noun.needs == Noun::Needs::nothing ? "*" : ""},
                     own);
    if (!options) {
        return options.error();
    }
    if (const Status checked = check_operands(*verb, options->operands()); !checked) {
        return usage_error(own, checked.error().message);
    }
    VerbCall call{*options};
    if (noun.needs == Noun::Needs::brokers) {
        call.session = TRY(open_for_verb(*options));
    }
    return run_for_operands(*verb, call, own);
}

std::string known_json(std::int64_t number) {
    return number < 0 ? "null" : std::to_string(number);
}

std::vector<std::string> listed_values(const Options& options, std::string_view name) {
    return words_of(fmt::to_string(fmt::join(options.all(name), ",")), ",");
}

std::map<kafka::TopicPartition, std::int64_t> known_offsets(
    AdminSession& session, std::span<const kafka::MetadataResponse::Topic> topics,
    std::int64_t timestamp) {
    std::map<std::int32_t, admin::Partitions> led;
    for (const auto& topic : topics) {
        for (const auto& partition : topic.partitions) {
            led[partition.leader_id].push_back(
                {topic.name.value_or(""), kafka::PartitionId(partition.partition_index)});
        }
    }
    led.erase(-1);
    std::map<kafka::TopicPartition, std::int64_t> offsets;
    for (const auto& [leader, partitions] : led) {
        const auto found =
            session.runner().await<Result<admin::FoundOffsets>>([&](const auto& then) {
                admin::list_offsets(kafka::BrokerId(leader), partitions, {.timestamp = timestamp})
                    .retries(1)
                    .send_within(kVerbPatience, session.runner().loop(), session.cluster(), then);
            });
        if (const Status all = found ? admin::check_all(*found) : fail(found.error()); !all) {
            fmt::print(stderr, "WARNING: Offsets on broker {} are unknown: {}\n", leader,
                       all.error().message);
        }
        for (const auto& [at, one] : found.value_or(admin::FoundOffsets())) {
            offsets[at] = one ? one->offset : -1;
        }
    }
    return offsets;
}

}  // namespace millrace::cli
