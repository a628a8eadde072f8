// The content of one znode, which a watch keeps current. A znode that cannot be decoded is never
// overwritten, and the value from before it stays in force.
#pragma once

#include <fmt/format.h>

#include "broker/cluster/znodes.h"
#include "lib/base/log.h"
#include "lib/runtime/life.h"

namespace millrace::broker::server {

// An absent znode has the value T().
template <class T>
class WatchedNode {
 public:
    struct Format {
        std::string path;
        std::string_view component;  // of the log
        Result<T> (*decode)(BytesView);
        Result<Bytes> (*encode)(const T&);
    };
    // An error leaves the znode as it is.
    using Edit = std::function<Status(T&)>;

    // on_change never runs inside a job, so it may destroy jobs.
    WatchedNode(Znodes znodes, Format format, std::function<void()> on_change)
        : x_znodes(std::move(znodes)),
          x_format(std::move(format)),
          x_on_change(std::move(on_change)) {}

    // Begins to follow the znode, if there is a session and it is not followed yet.
    void attach() {
        if (x_znodes.is_attached() && !std::exchange(x_is_attached, true)) {
            x_znodes.follow(x_format.path,
                            x_life.guard([this](const Znodes::Node& node) { take(node); }));
        }
    }
    // The session has ended. The value stays.
    void detach() {
        x_is_attached = false;
        x_status = unread();
    }
    bool is_attached() const { return x_is_attached; }

    const T& value() const { return x_value; }
    // Whether the value has ever been read.
    bool is_known() const { return x_is_known; }
    bool has_existed() const { return x_has_existed; }
    // Errors: busy (the znode has not been read in this session); malformed.
    const Status& status() const { return x_status; }
    bool is_damaged() const { return !x_status && x_status.error().code == Errc::malformed; }

    // Applies the edit to what the coordinators hold. value() shows the result afterwards.
    // Errors: those of the edit and of the writer; malformed.
    jobs::Job<> change(Znodes writer, Edit edit) {
        CO_TRY(co_await writer.change(
            x_format.path, [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
                T next = TRY(decode(node));
                TRY(edit(next));
                return put(x_format.path, node, TRY(x_format.encode(next)));
            }));
        co_return co_await jobs::Future<>([this](const auto& done) {
            x_reads.start(x_znodes.get(x_format.path),
                          [this, done](const Result<Znodes::Node>& node) {
                              if (node) {
                                  take(*node);
                              }
                              done(node ? Status() : fail(node.error()));
                          });
        });
    }

 private:
    Status unread() const {
        return fail(Errc::busy,
                    fmt::format("{} has not been read from the coordinators yet", x_format.path));
    }
    Result<T> decode(const Znodes::Node& node) const {
        return with_context(fmt::format("the znode {} cannot be read", x_format.path),
                            node ? x_format.decode(node->data) : T(), Errc::malformed);
    }
    void take(const Znodes::Node& node) {
        x_has_existed |= node.has_value();
        if (Result<T> decoded = decode(node)) {
            x_value = *std::move(decoded);
            x_is_known = true;
            x_status = {};
        } else {
            x_status = fail(decoded.error());
            log_error(
                x_format.component,
                "{}; it is left as it is. Correct it, run the release that wrote it, or delete it "
                "to give up what it holds",
                decoded.error().message);
        }
        x_on_change();
    }

    Znodes x_znodes;
    Format x_format;
    std::function<void()> x_on_change;
    T x_value{};
    Status x_status = unread();
    bool x_is_attached = false;
    bool x_is_known = false;
    bool x_has_existed = false;
    jobs::Jobs x_reads;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
