#include "registry/json_schema/comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "lib/base/unicode.h"
#include "registry/json_schema/keyword_rules.h"

namespace millrace::registry::json_schema {
namespace {

// The writer's choices multiply, so only so many are taken apart for one value.
constexpr std::size_t kDecidedMax = 8;
constexpr int kContradictionLevels = 2;

// A reader accepts a value if each of its parts does.
enum class Part : std::uint8_t { whole, keywords, any_of, one_of, negation, condition };

bool is_choice(Part part) {
    return part == Part::any_of || part == Part::one_of;
}

struct Goal {
    const Node& reader;
    Part part;
    const Writer& writer;
    Mode mode;
};

std::vector<std::uintptr_t> key_of(const Goal& goal) {
    std::vector<std::uintptr_t> key = {
        reinterpret_cast<std::uintptr_t>(&goal.reader), static_cast<std::uintptr_t>(goal.part),
        goal.mode == Mode::exact ? 1U : 0U, goal.writer.types, goal.writer.nodes.size()};
    for (const Node* node : goal.writer.nodes) {
        key.push_back(reinterpret_cast<std::uintptr_t>(node));
    }
    for (const Choice& choice : goal.writer.decided) {
        key.push_back(reinterpret_cast<std::uintptr_t>(&choice.branches()[choice.branch]));
    }
    return key;
}

// Where the writer's branch stands, the reader's is looked for first.
std::size_t likely_branch(const Writer& writer) {
    return writer.decided.empty() ? 0 : writer.decided.back().branch;
}

class Comparison final : public Judge {
 public:
    explicit Comparison(const ComparisonOptions& options) {
        x_tools.is_lenient = options.is_lenient;
    }

    Result<std::vector<Incompatibility>> run(const Node& reader, const Node& writer) {
        const Writer written = x_tools.writers.with({}, &writer);
        const bool is_met = reads(reader, written, Mode::loud, {});
        // What was found before the work ran out is still true.
        if (x_tools.work.is_over() && x_found.empty()) {
            return fail(
                Errc::too_large,
                fmt::format(
                    "comparing the two schemas takes more than {}; make the change in smaller steps, "
                    "or set the subject's compatibility to NONE for it",
                    x_tools.work.is_too_deep()
                        ? fmt::format("{} levels of nesting", kComparisonDepthMax)
                        : fmt::format("{} steps", kStepsMax)));
        }
        if (!is_met && x_found.empty()) {
            report({}, "NOT_COMPARABLE",
                   "the registry cannot tell that the reader accepts all that the writer allows");
        }
        return std::move(x_found);
    }

    bool reads(const Node& reader, const Writer& writer, Mode mode,
               std::string_view step) override {
        const std::size_t length = x_place.size();
        x_place += step;
        const bool is_met = prove({reader, Part::whole, writer, mode});
        x_place.resize(length);
        return is_met;
    }

    void report(std::string_view step, std::string_view rule, std::string message) override {
        constexpr std::size_t kPlaceBytesMax = 1'000;
        Incompatibility found = {unicode::excerpt(x_place + std::string(step), kPlaceBytesMax),
                                 std::string(rule), std::move(message)};
        const auto is_same = [&](const Incompatibility& other) {
            return other.place == found.place && other.message == found.message;
        };
        if (x_tools.work.spend(100 + x_place.size()) && !has_heard_enough() &&
            std::ranges::none_of(x_found, is_same)) {
            x_found.push_back(std::move(found));
        }
    }

    bool has_heard_enough() const override { return x_found.size() >= kIncompatibilitiesMax; }

 private:
    enum class State : std::uint8_t { open, assumed, holds, fails, reported };
    using States = std::map<std::vector<std::uintptr_t>, State>;

    bool refuse(Mode mode, std::string_view rule, std::string message) {
        if (mode == Mode::loud) {
            report({}, rule, std::move(message));
        }
        return false;
    }

    bool goes_on(bool is_met, Mode mode) const {
        return !x_tools.work.is_over() && (is_met || (mode == Mode::loud && !has_heard_enough()));
    }

    // A goal that is met again while it is being proved is assumed to hold, because the second
    // time is about a smaller value. If it then fails, what was proved meanwhile is forgotten.
    bool prove(const Goal& goal) {
        constexpr std::size_t kGoalSteps = 40;
        const Work::Level level(x_tools.work);
        if (!x_tools.work.spend(kGoalSteps + 4 * goal.writer.nodes.size())) {
            return false;
        }
        const auto is_reader = [&](const Node* node) {
            return x_tools.sameness.is_same(goal.reader, *node);
        };
        if (goal.writer.types == 0 || goal.reader.allows_anything() ||
            std::ranges::any_of(goal.writer.nodes, is_reader)) {
            return true;
        }
        if (goal.part == Part::whole && follows_from_open_goal(goal)) {
            return true;
        }
        const auto [entry, is_new] = x_states.emplace(key_of(goal), State::open);
        State& state = entry->second;
        if (!is_new && (state != State::fails || goal.mode != Mode::loud)) {
            state = state == State::open ? State::assumed : state;
            return state == State::assumed || state == State::holds;
        }
        // A goal that has failed quietly runs once more, to give its reasons.
        state = is_new ? State::open : State::reported;
        const std::size_t proved = x_proved.size();
        const auto open_reader = x_open_readers.insert(&goal.reader);
        const bool is_met = goal.part == Part::whole ? prove_parts(goal) : prove_by_cases(goal);
        x_open_readers.erase(open_reader);
        if (is_met && is_new) {
            state = State::holds;
            x_proved.push_back(entry);
            return true;
        }
        for (; state == State::assumed && x_proved.size() > proved; x_proved.pop_back()) {
            x_states.erase(x_proved.back());
        }
        state = goal.mode == Mode::loud ? State::reported : State::fails;
        return false;
    }

    // Whether the reader is being compared with one of the writer's nodes alone. Without this, a
    // recursive schema would be compared anew, and deeper, for each $ref to it.
    bool follows_from_open_goal(const Goal& goal) {
        if (!x_open_readers.contains(&goal.reader)) {
            return false;
        }
        return std::ranges::any_of(goal.writer.nodes, [&](const Node* node) {
            const Writer wider = x_tools.writers.with({}, node);
            const auto entry = x_states.find(key_of({goal.reader, goal.part, wider, goal.mode}));
            if (entry == x_states.end() || entry->second > State::assumed) {
                return false;
            }
            entry->second = State::assumed;
            return true;
        });
    }

    bool prove_parts(const Goal& goal) {
        bool is_met = true;
        for (const Edge& edge : goal.reader.all(Role::all_of)) {
            is_met = goes_on(is_met, goal.mode) &&
                     prove({*edge.node, Part::whole, goal.writer, goal.mode}) && is_met;
        }
        if (const std::vector<Constant>* constants = goal.writer.constants()) {
            return is_met && accepts_constants(goal, *constants);
        }
        const auto add = [&](Part part, bool is_there) {
            if (is_there) {
                is_met = goes_on(is_met, goal.mode) &&
                         prove({goal.reader, part, goal.writer, goal.mode}) && is_met;
            }
        };
        const std::vector<Edge>& edges = goal.reader.edges;
        add(Part::keywords,
            goal.reader.own != Assertions() || edges.back().role >= Role::dependent);
        add(Part::any_of, goal.reader.find(Role::any_of) != nullptr);
        add(Part::one_of, goal.reader.find(Role::one_of) != nullptr);
        add(Part::negation, goal.reader.find(Role::negation) != nullptr);
        add(Part::condition, goal.reader.find(Role::condition) != nullptr);
        return is_met;
    }

    bool accepts_constants(const Goal& goal, const std::vector<Constant>& constants) {
        bool is_met = true;
        for (const Constant& constant : constants) {
            if (!goes_on(is_met, goal.mode)) {
                return false;
            }
            const Truth answer = x_tools.validator.accepts(goal.reader, *constant.value);
            if (answer == Truth::yes || !x_tools.writers.may_write(goal.writer, *constant.value)) {
                continue;
            }
            const Assertions& own = goal.reader.own;
            std::string_view rule = own.constants ? "ENUM_ARRAY_NARROWED" : "VALUE_NOT_ACCEPTED";
            rule = (own.types & type_of(*constant.value)) == 0 ? "TYPE_NARROWED" : rule;
            is_met = refuse(
                goal.mode, rule,
                fmt::format(
                    "the writer allows the value {}, {}", unicode::excerpt(constant.identity),
                    answer == Truth::no ? "but the reader does not"
                                        : "and the registry cannot tell whether the reader does"));
        }
        return is_met;
    }

    // Takes the writer's anyOf and oneOf apart, unless the goal holds whatever the branch is.
    bool prove_by_cases(const Goal& goal) {
        if (const std::vector<Constant>* constants = goal.writer.constants()) {
            return accepts_constants(goal, *constants);
        }
        const std::vector<Choice> open = goal.writer.open_choices();
        if (open.empty() || goal.writer.decided.size() >= kDecidedMax) {
            return prove_part(goal);
        }
        // One choice is taken apart at once, since trying each branch against all of it is slow.
        const bool is_one_on_one = is_choice(goal.part) && open.size() == 1;
        if (is_one_on_one ? has_same_choice(goal)
                          : prove_part({goal.reader, goal.part, goal.writer, Mode::exact})) {
            return true;
        }
        bool is_met = true;
        for (Choice choice = most_relevant(goal, open); choice.branch < choice.branches().size();
             ++choice.branch) {
            const Writer narrower = x_tools.writers.decide(goal.writer, choice);
            is_met = prove({goal.reader, goal.part, narrower, goal.mode}) && is_met;
            // The cases of further choices would repeat the same reasons.
            if (!goes_on(is_met, open.size() == 1 ? goal.mode : Mode::quiet)) {
                return false;
            }
        }
        return is_met;
    }

    // For a choice of the reader, this is the writer's choice with the most equal branches.
    Choice most_relevant(const Goal& goal, const std::vector<Choice>& open) {
        if (!is_choice(goal.part)) {
            return open.front();
        }
        return *std::ranges::max_element(open, {}, [&](const Choice& choice) {
            return equal_branches(branches_of(goal), choice.branches());
        });
    }

    static std::span<const Edge> branches_of(const Goal& goal) {
        return goal.reader.all(goal.part == Part::any_of ? Role::any_of : Role::one_of);
    }

    std::size_t equal_branches(std::span<const Edge> read, std::span<const Edge> written) {
        std::size_t count = 0;
        for (std::size_t at = 0;
             at < std::min(read.size(), written.size()) && !x_tools.work.is_over(); ++at) {
            count += x_tools.sameness.is_same(*read[at].node, *written[at].node) ? 1U : 0U;
        }
        return count;
    }

    bool prove_part(const Goal& goal) {
        if (goal.part == Part::keywords) {
            return meets_keyword_rules(goal.reader, goal.writer, goal.mode, x_tools, *this);
        }
        if (goal.part == Part::negation) {
            return is_apart(goal.writer, *goal.reader.find(Role::negation)) ||
                   refuse(goal.mode, "NOT_TYPE_EXTENDED",
                          "the registry cannot tell that the writer allows none of "
                          "the values that the reader excludes with not");
        }
        return goal.part == Part::condition ? meets_condition(goal) : fits_a_branch(goal);
    }

    // Whether the node is sure to accept none of the writer's values.
    bool is_apart(const Writer& writer, const Node& node) {
        if (x_tools.writers.possible_types(x_tools.writers.with(writer, &node),
                                           kContradictionLevels) == 0) {
            return true;
        }
        const Writer inside = x_tools.writers.with({.types = writer.types}, &node);
        const auto includes = [&](const Node* outer) {
            return outer != nullptr && reads(*outer, inside, Mode::exact, {});
        };
        for (const Choice& choice : writer.decided) {
            for (std::size_t at = 0; choice.role == Role::one_of && at < choice.branches().size();
                 ++at) {
                if (x_tools.work.is_over() ||
                    (at != choice.branch && includes(choice.branches()[at].node))) {
                    return true;
                }
            }
        }
        return std::ranges::any_of(
            writer.nodes, [&](const Node* own) { return includes(own->find(Role::negation)); });
    }

    bool meets_condition(const Goal& goal) {
        const Node& condition = *goal.reader.find(Role::condition);
        Writer if_true = x_tools.writers.with(goal.writer, &condition);
        Writer if_false = goal.writer;
        for (const Node* node : goal.writer.nodes) {
            const Node* written = node->find(Role::condition);
            if (written != nullptr && x_tools.sameness.is_same(condition, *written)) {
                if_true = x_tools.writers.with(std::move(if_true), node->find(Role::then));
                if_false = x_tools.writers.with(std::move(if_false), node->find(Role::otherwise));
            }
        }
        const Mode quietly = std::min(goal.mode, Mode::quiet);
        const auto explain = [&](std::string_view keyword, const Node& reader,
                                 const Writer& writer) {
            refuse(
                goal.mode, "CONDITION_NARROWED",
                fmt::format(
                    "the registry cannot tell that the writer's values meet the reader's {} where it applies",
                    keyword));
            reads(reader, writer, goal.mode, {});
        };
        const Node* then = goal.reader.find(Role::then);
        if (then != nullptr && !reads(*then, if_true, quietly, {}) &&
            !is_apart(goal.writer, condition)) {
            explain("then", *then, if_true);
            return false;
        }
        const Node* otherwise = goal.reader.find(Role::otherwise);
        if (otherwise != nullptr && !reads(*otherwise, if_false, quietly, {}) &&
            !reads(condition, goal.writer, Mode::exact, {})) {
            explain("else", *otherwise, if_false);
            return false;
        }
        return true;
    }

    bool has_same_choice(const Goal& goal) {
        const std::span<const Edge> read = branches_of(goal);
        return std::ranges::any_of(goal.writer.nodes, [&](const Node* node) {
            const std::span<const Edge> written = node->all(read.front().role);
            return written.size() == read.size() && equal_branches(read, written) == read.size();
        });
    }

    bool fits_a_branch(const Goal& goal) {
        if (goal.writer.decided.empty() && has_same_choice(goal)) {
            return true;
        }
        const std::span<const Edge> branches = branches_of(goal);
        std::optional<std::size_t> fitting;
        for (std::size_t tried = 0; tried < branches.size() && !fitting && !x_tools.work.is_over();
             ++tried) {
            const std::size_t at = (likely_branch(goal.writer) + tried) % branches.size();
            if (reads(*branches[at].node, goal.writer, std::min(goal.mode, Mode::quiet), {}) &&
                !is_meant_for_sibling(goal, *branches[at].node)) {
                fitting = at;
            }
        }
        const std::optional<std::size_t> rival = fitting ? rival_of(goal, *fitting) : std::nullopt;
        if (fitting && !rival) {
            return true;
        }
        const Types types = goal.writer.types;
        if ((types & (types - 1)) != 0 && types != kNumber) {
            return fits_type_by_type(goal);
        }
        if (x_tools.writers.possible_types(goal.writer, kContradictionLevels) == 0) {
            return true;
        }
        if (rival) {
            return refuse(
                goal.mode, "ONE_OF_BRANCHES_OVERLAP",
                fmt::format(
                    "the registry cannot rule out that a value of the writer matches both oneOf/{} and oneOf/{} "
                    "of the reader, which would reject it; use anyOf",
                    *fitting, *rival));
        }
        if (goal.mode == Mode::loud) {
            explain_branches(goal);
        }
        return false;
    }

    // With LENIENT, an object fits any branch whose properties have other names. A branch that the
    // writer has for another kind of object would therefore hide every change of this kind.
    bool is_meant_for_sibling(const Goal& goal, const Node& branch) {
        if (!x_tools.is_lenient || goal.writer.decided.empty() ||
            reads(branch, goal.writer, Mode::exact, {})) {
            return false;
        }
        return std::ranges::any_of(goal.writer.decided.back().branches(), [&](const Edge& sibling) {
            return x_tools.sameness.is_same(branch, *sibling.node);
        });
    }

    bool fits_type_by_type(const Goal& goal) {
        bool is_met = true;
        for (const Types types : {kNull, kBoolean, kNumber, kString, kArray, kObject}) {
            is_met = goes_on(is_met, goal.mode) &&
                     prove({goal.reader, goal.part, goal.writer.only(types), goal.mode}) && is_met;
        }
        return is_met;
    }

    // Another branch of a oneOf that the writer's values may match too. Open objects nearly always
    // could, so for objects it is only a branch that all of them match.
    std::optional<std::size_t> rival_of(const Goal& goal, std::size_t fitting) {
        const bool came_from_any_of =
            !goal.writer.decided.empty() && goal.writer.decided.front().role == Role::any_of;
        const bool may_overlap =
            goal.mode != Mode::exact && goal.writer.types == kObject && !came_from_any_of;
        const std::span<const Edge> branches = branches_of(goal);
        for (std::size_t at = 0;
             goal.part == Part::one_of && at < branches.size() && !x_tools.work.is_over(); ++at) {
            const Node& branch = *branches[at].node;
            if (at != fitting && !is_unchanged_sibling(goal.writer, branch, at) &&
                (!may_overlap || reads(branch, goal.writer, Mode::exact, {})) &&
                !is_apart(goal.writer, branch)) {
                return at;
            }
        }
        return std::nullopt;
    }

    // Whether the writer's values are known not to match this branch, because its own oneOf has the
    // same one at this position.
    bool is_unchanged_sibling(const Writer& writer, const Node& branch, std::size_t position) {
        return std::ranges::any_of(writer.decided, [&](const Choice& choice) {
            return choice.role == Role::one_of && position != choice.branch &&
                   position < choice.branches().size() &&
                   x_tools.sameness.is_same(branch, *choice.branches()[position].node);
        });
    }

    // Gives the reasons of the branch that was probably meant to fit.
    void explain_branches(const Goal& goal) {
        const std::span<const Edge> branches = branches_of(goal);
        std::vector<std::size_t> near;
        for (std::size_t tried = 0;
             tried < branches.size() && near.size() < 2 && !x_tools.work.is_over(); ++tried) {
            const std::size_t at = (likely_branch(goal.writer) + tried) % branches.size();
            if (x_tools.writers.possible_types(x_tools.writers.with(goal.writer, branches[at].node),
                                               kContradictionLevels) != 0) {
                near.push_back(at);
            }
        }
        const std::size_t found = x_found.size();
        if (near.size() == 1) {
            reads(*branches[near.front()].node, goal.writer, Mode::loud, {});
        }
        if (x_found.size() > found) {
            return;
        }
        std::string written = "type " + names_of(goal.writer.types);
        if (!goal.writer.decided.empty()) {
            const Choice& last = goal.writer.decided.back();
            written =
                fmt::format("{}/{}", last.role == Role::any_of ? "anyOf" : "oneOf", last.branch);
        }
        report({}, "SUM_TYPE_NARROWED",
               fmt::format("no branch of the reader's {} accepts all values of the writer's {}",
                           goal.part == Part::any_of ? "anyOf" : "oneOf", written));
        if (near.size() > 1) {
            reads(*branches[near.front()].node, goal.writer, Mode::loud, {});
        }
    }

    Tools x_tools;
    States x_states;
    std::multiset<const Node*> x_open_readers;
    std::vector<States::iterator> x_proved;  // the goals that hold, in the order of their proofs
    std::string x_place = "$";
    std::vector<Incompatibility> x_found;
};

}  // namespace

Result<std::vector<Incompatibility>> compare(const Node& reader, const Node& writer,
                                             const ComparisonOptions& options) {
    Result<std::vector<Incompatibility>> found = Comparison(options).run(reader, writer);
    if (options.is_lenient && found && !found->empty()) {
        // LENIENT passes over some branches, but must accept all that the strict policy does.
        const auto strict = Comparison(ComparisonOptions{}).run(reader, writer);
        if (strict && strict->empty()) {
            found->clear();
        }
    }
    return found;
}

}  // namespace millrace::registry::json_schema
