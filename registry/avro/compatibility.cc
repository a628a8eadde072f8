#include "registry/avro/compatibility.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "lib/base/unicode.h"
#include "registry/avro/bounds.h"

namespace millrace::registry::avro {
namespace {

using TypePair = std::pair<const Type*, const Type*>;

// A pair that is remembered counts as so many steps, which bounds the memory too.
constexpr std::size_t kStepsOfPair = 20;

bool is_promoted(Kind reader, Kind writer) {
    const auto is_text = [](Kind kind) { return kind == Kind::bytes || kind == Kind::string; };
    return (writer >= Kind::int32 && writer < reader && reader <= Kind::float64) ||
           (is_text(reader) && is_text(writer));
}

// Java never matches an alias in the null namespace if the type itself has a namespace.
bool names_match(const Type& reader, const Type& writer) {
    return reader.name.simple == writer.name.simple ||
           ((reader.name.space.empty() || !writer.name.space.empty()) &&
            std::ranges::find(reader.aliases, writer.name) != reader.aliases.end());
}

// The writer's fields that have the name of the reader's field, or one of its aliases.
struct Sources {
    const Field* first = nullptr;
    const Field* second = nullptr;

    Sources(const Field& field, const Type& writer) {
        const auto add = [&](std::string_view name) {
            if (const std::int32_t position = writer.position_of(name); position >= 0) {
                (first == nullptr ? first : second) =
                    &writer.fields[static_cast<std::size_t>(position)];
            }
        };
        add(field.name);
        std::ranges::for_each(field.aliases, add);
    }
};

std::vector<std::string_view> missing_symbols(const Type& reader, const Type& writer) {
    std::vector<std::string_view> missing;
    for (const std::string_view symbol : writer.symbols) {
        if (reader.default_symbol == nullptr && reader.position_of(symbol) < 0) {
            missing.push_back(symbol);
        }
    }
    return missing;
}

// Decides. A pair that is met again while it is being compared counts as compatible, so the verdict
// on recursive types depends on the order of the walk. That order is Java's, which goes on after a
// fault, and even compares the fields of records whose names differ.
class Verdicts {
 public:
    explicit Verdicts(bool skips_other_names) : x_skips_other_names(skips_other_names) {}

    bool reads(const Type& reader, const Type& writer) {
        if (!spend(1 + reader.aliases.size())) {
            return false;
        }
        if (reader.kind != Kind::union_of && writer.kind != Kind::union_of) {
            if (reader.kind != writer.kind || is_primitive(reader.kind)) {
                return reader.kind == writer.kind || is_promoted(reader.kind, writer.kind);
            }
            if (x_skips_other_names && reader.is_named() && !names_match(reader, writer)) {
                return false;
            }
        }
        const auto [known, is_new] = x_known.emplace(TypePair(&reader, &writer), true);
        if (is_new) {
            x_is_exhausted |= ++x_depth > kWalkDepthMax;
            known->second = spend(kStepsOfPair) && compare(reader, writer);
            --x_depth;
        }
        return known->second;
    }

    bool is_exhausted() const { return x_is_exhausted; }
    // Java throws an exception when it meets such a field, whatever the rest would have given.
    const std::optional<Incompatibility>& ambiguity() const { return x_ambiguity; }
    // Asking again for the pairs of a finished walk costs no more than the walk did.
    void restart_count() { x_steps = 0; }

 private:
    bool spend(std::size_t steps) {
        x_steps += steps;
        x_is_exhausted |= x_steps > kStepsMax;
        return !x_is_exhausted;
    }

    bool compare(const Type& reader, const Type& writer) {
        if (writer.kind == Kind::union_of) {
            bool reads_all = true;
            for (const Type* branch : writer.parts) {
                reads_all &= reads(reader, *branch);
            }
            return reads_all;
        }
        if (reader.kind == Kind::union_of) {
            return std::ranges::any_of(reader.parts,
                                       [&](const Type* branch) { return reads(*branch, writer); });
        }
        if (!reader.is_named()) {
            return reads(*reader.parts[0], *writer.parts[0]);
        }
        // A record, an enum or a fixed. What one of them does not have is empty or zero.
        return reads_fields(reader, writer) && names_match(reader, writer) &&
               reader.size == writer.size && spend(writer.symbols.size()) &&
               missing_symbols(reader, writer).empty();
    }

    bool reads_fields(const Type& reader, const Type& writer) {
        bool reads_all = true;
        for (const Field& field : reader.fields) {
            if (!spend(1 + field.aliases.size())) {
                return false;
            }
            const Sources sources(field, writer);
            if (sources.second != nullptr && !x_ambiguity) {
                note_ambiguity(reader, field, sources);
            }
            reads_all &= sources.first != nullptr ? reads(*field.type, *sources.first->type)
                                                  : field.default_value != nullptr;
        }
        return reads_all;
    }

    void note_ambiguity(const Type& reader, const Field& field, const Sources& sources) {
        x_ambiguity = Incompatibility{
            unicode::excerpt(fmt::format("{}.{}", reader.name.simple, field.name)),
            "AMBIGUOUS_FIELD_ALIAS",
            fmt::format(
                "the name and the aliases of the reader's field match both {} and {} of the "
                "writer; remove an alias",
                in_quotes(sources.first->name), in_quotes(sources.second->name))};
    }

    bool x_skips_other_names;
    std::map<TypePair, bool> x_known;
    std::size_t x_steps = 0;
    std::size_t x_depth = 0;
    bool x_is_exhausted = false;
    std::optional<Incompatibility> x_ambiguity;
};

// Follows the pairs that have failed down to their causes, and reports each pair once.
class Explanation {
 public:
    explicit Explanation(Verdicts& verdicts) : x_verdicts(verdicts) {}

    std::vector<Incompatibility> of(const Type& reader, const Type& writer) {
        descend(reader, writer, "", reader.name.simple);
        return std::move(x_found);
    }

 private:
    void descend(const Type& reader, const Type& writer, const std::string& outer,
                 std::string_view step) {
        if (x_found.size() >= kIncompatibilitiesMax || x_verdicts.reads(reader, writer)) {
            return;
        }
        // Only named types can be reached twice, or lead back to themselves.
        if (reader.is_named() && reader.kind == writer.kind &&
            !x_seen.emplace(&reader, &writer).second) {
            return;
        }
        const bool needs_dot = !outer.empty() && !step.empty() && step != "[]" && step != "{}";
        const std::string place =
            unicode::excerpt(outer + (needs_dot ? "." : "") + std::string(step), 500);
        if (++x_depth > kWalkDepthMax) {
            report(place, "TYPE_MISMATCH", "the types differ at a deeper level");
        } else {
            explain(reader, writer, place);
        }
        --x_depth;
    }

    void explain(const Type& reader, const Type& writer, const std::string& place) {
        if (writer.kind == Kind::union_of) {
            for (const Type* branch : writer.parts) {
                descend(reader, *branch, place, "");
            }
        } else if (reader.kind == Kind::union_of) {
            explain_union(reader, writer, place);
        } else if (reader.kind != writer.kind) {
            report(place, "TYPE_MISMATCH",
                   fmt::format("the reader's type {} cannot read the writer's {}",
                               reader.describe(), writer.describe()));
        } else if (reader.is_named()) {
            explain_named(reader, writer, place);
        } else {
            descend(*reader.parts[0], *writer.parts[0], place,
                    reader.kind == Kind::array ? "[]" : "{}");
        }
    }

    // Java only says that a branch is missing. If one is plainly meant, its fault says more.
    void explain_union(const Type& reader, const Type& writer, const std::string& place) {
        for (const Type* branch : reader.parts) {
            if (branch->kind == writer.kind &&
                (!writer.is_named() || names_match(*branch, writer))) {
                descend(*branch, writer, place, place.empty() ? branch->name.simple : "");
                return;
            }
        }
        report(place, "MISSING_UNION_BRANCH",
               "the reader's union has no branch for the writer's " + writer.describe());
    }

    void explain_named(const Type& reader, const Type& writer, const std::string& place) {
        if (!names_match(reader, writer)) {
            report(place, "NAME_MISMATCH",
                   fmt::format("the reader's {} has neither the name of the writer's {} nor an "
                               "alias for it",
                               reader.describe(), writer.describe()));
        }
        if (reader.size != writer.size) {
            report(place, "FIXED_SIZE_MISMATCH",
                   fmt::format("the reader's {} has {} bytes, and the writer's has {}",
                               reader.describe(), reader.size, writer.size));
        }
        if (const auto missing = missing_symbols(reader, writer); !missing.empty()) {
            report(place, "MISSING_ENUM_SYMBOLS",
                   fmt::format(
                       "the reader's {} has no default, and lacks the writer's symbol {}{}",
                       reader.describe(), in_quotes(missing[0]),
                       missing.size() > 1 ? fmt::format(" and {} more", missing.size() - 1) : ""));
        }
        for (const Field& field : reader.fields) {
            if (const Sources sources(field, writer); sources.first != nullptr) {
                descend(*field.type, *sources.first->type, place, field.name);
            } else if (field.default_value == nullptr && x_found.size() < kIncompatibilitiesMax) {
                report(place + (place.empty() ? "" : ".") + unicode::excerpt(field.name),
                       "READER_FIELD_MISSING_DEFAULT_VALUE",
                       fmt::format("the reader's field {} has no default, and the writer lacks it",
                                   in_quotes(field.name)));
            }
        }
    }

    void report(const std::string& place, const char* rule, std::string message) {
        if (x_found.size() < kIncompatibilitiesMax) {
            x_found.push_back({place, rule, std::move(message)});
        }
    }

    Verdicts& x_verdicts;
    std::set<TypePair> x_seen;
    std::size_t x_depth = 0;
    std::vector<Incompatibility> x_found;
};

}  // namespace

Result<std::vector<Incompatibility>> compare_types(const Type& reader, const Type& writer) {
    // Java's walk is too long for unions of many records. The second one leaves out its detours.
    for (const bool skips_other_names : {false, true}) {
        Verdicts verdicts(skips_other_names);
        const bool reads = verdicts.reads(reader, writer);
        if (verdicts.is_exhausted()) {
            continue;
        }
        if (verdicts.ambiguity()) {
            return std::vector{*verdicts.ambiguity()};
        }
        verdicts.restart_count();
        return reads ? std::vector<Incompatibility>() : Explanation(verdicts).of(reader, writer);
    }
    return fail(Errc::too_large,
                fmt::format("comparing the schemas takes more than {} steps or {} levels of types",
                            kStepsMax, kWalkDepthMax));
}

}  // namespace millrace::registry::avro
