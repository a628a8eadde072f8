// The limits of a JSON Schema and of a comparison. docs/registry/json-schema.md states them.
#pragma once

#include <cstddef>

namespace millrace::registry::json_schema {

// These hold for a schema together with its references.
inline constexpr std::size_t kTextBytesMax = 8 << 20;
inline constexpr std::size_t kValuesMax = 500'000;
inline constexpr std::size_t kSubschemasMax = 100'000;
inline constexpr std::size_t kResourcesMax = 20'000;
inline constexpr std::size_t kUriBytesMax = 2'048;
// How many subschemas may apply to the same value, each through the one before it.
inline constexpr std::size_t kChainMax = 64;

inline constexpr std::size_t kStepsMax = 20'000'000;
inline constexpr std::size_t kComparisonDepthMax = 400;

// Counts the work of one comparison. Once a limit is passed, all its results are void.
class Work {
 public:
    // Counts one level of recursion while it lives.
    class Level {
     public:
        explicit Level(Work& work) : x_work(work) {
            x_work.x_is_too_deep |= ++x_work.x_depth > kComparisonDepthMax;
        }
        ~Level() { --x_work.x_depth; }
        Level(const Level&) = delete;
        Level& operator=(const Level&) = delete;

     private:
        Work& x_work;
    };

    // Returns whether the work may go on.
    bool spend(std::size_t steps) {
        x_steps += steps;
        return !is_over();
    }
    // For text that is searched, compared or copied.
    bool spend_on_text(std::size_t bytes) { return spend(1 + bytes / 16); }

    bool is_over() const { return x_is_too_deep || x_steps > kStepsMax; }
    bool is_too_deep() const { return x_is_too_deep; }

 private:
    std::size_t x_steps = 0;
    std::size_t x_depth = 0;
    bool x_is_too_deep = false;
};

}  // namespace millrace::registry::json_schema
