// One session of a load program: ZooKeeper's client protocol by hand, since the client library would cost more than the server.
#pragma once

#include <memory>
#include <string>

#include "lib/runtime/runtime.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"
#include "lib/zk/op_code.h"
#include "lib/zk/zookeeper.h"

namespace millrace::bench {

class ZkSession : public runtime::StreamHandler {
 public:
    void start(std::unique_ptr<runtime::Stream> stream);

    // Each is answered by answered(), in order.
    void create(const std::string& path, std::size_t bytes);
    void set(const std::string& path, std::size_t bytes);
    void get(const std::string& path, bool watch = false);

 protected:
    virtual void opened() = 0;
    virtual void answered(std::int32_t error) = 0;
    virtual void notified() {}
    // The server has closed the connection; by default that ends the program.
    virtual void lost(const Status& why);

 private:
    std::size_t on_bytes(BytesView bytes) final;
    void on_closed(const Status& why) final { lost(why); }
    void take_answer(wire::Reader& reader);
    // Appends the head of a frame to x_out, and returns the position to pass to send().
    std::size_t begin(zk::OpCode code);
    void send(std::size_t frame_at);
    void flush();

    std::unique_ptr<runtime::Stream> x_stream;
    std::int32_t x_xid = 0;
    bool x_open = false;
    // The requests that the answers of one read cause are collected here and written together.
    wire::Writer x_out;
    bool x_is_reading = false;
    zk::SetDataRequest x_set;  // kept for its memory
};

}  // namespace millrace::bench
