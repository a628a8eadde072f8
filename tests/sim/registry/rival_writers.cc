#include "tests/sim/registry/rival_writers.h"

#include "registry/server/topic_writer.h"

namespace millrace::sim::schemas {
namespace {

struct Rival {
    Rival(const runtime::Runtime& runtime, const registry::Options& options)
        : reader(runtime.loop, runtime.network, options),
          writer(runtime.loop, runtime.network, options, reader) {}

    registry::TopicReader reader;
    registry::TopicWriter writer;
};

class RivalWriters final : public Program {
 public:
    RivalWriters(const runtime::Runtime& runtime, World& world, registry::Options options,
                 Status& outcome)
        : x_loop(runtime.loop),
          x_world(world),
          x_options(std::move(options)),
          x_outcome(outcome),
          x_deposed(runtime, x_options),
          x_successor(runtime, x_options),
          x_pause(runtime.loop) {}

    Status start() override {
        x_jobs.start(work(), [](const Status&) {});
        return {};
    }

 private:
    // The cluster may still be recovering from its faults.
    jobs::Job<> work() {
        while (!x_outcome) {
            x_outcome = co_await append_late();
            (void)co_await x_pause.wait(1s);
        }
        co_return {};
    }

    jobs::Job<> append_late() {
        const Instant deadline = x_loop.now() + 30s;
        const std::vector<registry::Record> records{
            {registry::Key{.type = registry::KeyType::noop}.to_string(), std::nullopt}};
        const auto old_basis = CO_TRY(co_await x_deposed.writer.prepare(deadline));
        const auto basis = CO_TRY(co_await x_successor.writer.prepare(deadline));
        CO_TRY(co_await x_successor.writer.append(records, basis, deadline));
        CO_TRY(co_await x_successor.reader.catch_up(deadline));
        const std::int64_t end = x_successor.reader.position();
        const Status late = co_await x_deposed.writer.append(records, old_basis, deadline);
        CO_TRY(co_await x_successor.reader.catch_up(deadline));
        // The reader does not see a batch whose transaction stays open, but its writer does.
        const bool was_stored =
            late || late.error().message.contains("another program has written");
        if (was_stored || x_successor.reader.position() != end) {
            x_world.violation("a deposed writer of schemas has appended behind its successor");
        }
        co_return late || late.error().code == Errc::conflict ? Status() : late;
    }

    runtime::Loop& x_loop;
    World& x_world;
    registry::Options x_options;
    Status& x_outcome;
    Rival x_deposed;
    Rival x_successor;
    jobs::Signal x_pause;
    jobs::Jobs x_jobs;
};

}  // namespace

MakeProgram rival_writers(World& world, registry::Options options, Status& outcome) {
    return [&, options = std::move(options)](const runtime::Runtime& runtime, const auto&) {
        return std::make_unique<RivalWriters>(runtime, world, options, outcome);
    };
}

}  // namespace millrace::sim::schemas
