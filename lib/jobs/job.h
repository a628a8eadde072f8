// Work of many steps on one loop, written as a coroutine. A job that is destroyed while it waits
// never goes on, and the answer that it has waited for is dropped.
#pragma once

#include <coroutine>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "lib/base/result.h"

// TRY for the body of a job.
#define CO_TRY(...)                                                     \
    ({                                                                  \
        auto try_result_ = (__VA_ARGS__);                               \
        if (!try_result_) [[unlikely]] {                                \
            co_return ::millrace::fail(std::move(try_result_).error()); \
        }                                                               \
        ::millrace::take_value(std::move(try_result_));                 \
    })

namespace millrace::jobs {

// A job begins when it is awaited or given to Jobs. What its arguments refer to must outlive it.
template <class T = void>
class [[nodiscard]] Job {
 public:
    struct promise_type;
    using Handle = std::coroutine_handle<promise_type>;

    struct Ending : std::suspend_always {
        std::coroutine_handle<> await_suspend(Handle job) noexcept {
            if (job.promise().caller) {
                return job.promise().caller;
            }
            auto then = std::move(job.promise().then);  // it destroys the job
            then(*std::move(job.promise().result));
            return std::noop_coroutine();
        }
    };
    struct promise_type {
        std::optional<Result<T>> result = std::nullopt;
        std::coroutine_handle<> caller = nullptr;
        std::move_only_function<void(Result<T>)> then = nullptr;

        promise_type() {}  // an aggregate would be built from the arguments of the job
        Job get_return_object() { return Job(Handle::from_promise(*this)); }
        std::suspend_always initial_suspend() { return {}; }
        Ending final_suspend() noexcept { return {}; }
        void return_value(Result<T> value) { result = std::move(value); }
        void unhandled_exception() { std::terminate(); }
    };

    Job(Job&& other) noexcept : x_handle(std::exchange(other.x_handle, nullptr)) {}
    ~Job() {
        if (x_handle) {
            x_handle.destroy();
        }
    }

    bool await_ready() const { return false; }
    Handle await_suspend(std::coroutine_handle<> caller) {
        x_handle.promise().caller = caller;
        return x_handle;
    }
    Result<T> await_resume() { return *std::move(x_handle.promise().result); }

 private:
    friend class Jobs;
    explicit Job(Handle handle) : x_handle(handle) {}

    Handle x_handle;
};

// The result of a call that takes a callback. The call may be made long before this is awaited.
template <class T = void>
class [[nodiscard]] Future {
 public:
    // start gets the callback, which may run at once.
    template <class Start>
    explicit Future(Start start) {
        start([weak = std::weak_ptr(x_slot)](Result<T> result) {
            if (const auto slot = weak.lock()) {
                slot->result = std::move(result);
                if (const auto waiting = std::exchange(slot->waiting, nullptr)) {
                    waiting.resume();
                }
            }
        });
    }
    Future(Future&&) noexcept = default;
    Future& operator=(Future&&) noexcept = default;
    ~Future() = default;

    bool await_ready() const { return x_slot->result.has_value(); }
    void await_suspend(std::coroutine_handle<> job) { x_slot->waiting = job; }
    Result<T> await_resume() { return *std::move(x_slot->result); }

 private:
    struct Slot {
        std::optional<Result<T>> result = std::nullopt;
        std::coroutine_handle<> waiting = nullptr;
    };
    std::shared_ptr<Slot> x_slot = std::make_shared<Slot>();
};

// Owns running jobs. It must not be cleared or destroyed from within one of them.
class Jobs {
 public:
    // Runs the job until it first waits. then gets its result, possibly before this returns.
    template <class T, class Then>
    void start(Job<T> job, Then then) {
        const auto handle = std::exchange(job.x_handle, nullptr);
        handle.promise().then = [this, number = ++x_started,
                                 then = std::move(then)](Result<T> result) mutable {
            x_running.erase(number);
            then(std::move(result));
        };
        x_running.try_emplace(x_started, handle);
        handle.resume();
    }
    std::size_t size() const { return x_running.size(); }
    // Their callbacks are dropped.
    void clear() { x_running.clear(); }

 private:
    struct Running {
        explicit Running(std::coroutine_handle<> started) : handle(started) {}
        Running(const Running&) = delete;
        ~Running() { handle.destroy(); }
        std::coroutine_handle<> handle;
    };

    std::map<std::uint64_t, Running> x_running;
    std::uint64_t x_started = 0;
};

}  // namespace millrace::jobs
