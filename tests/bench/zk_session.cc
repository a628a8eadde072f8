#include "tests/bench/zk_session.h"

#include <fmt/format.h>

#include <cstdio>

#include "lib/zk/acl.h"
#include "lib/zk/connect.h"
#include "lib/zk/watch.h"

namespace millrace::bench {

void ZkSession::start(std::unique_ptr<runtime::Stream> stream) {
    x_open = false;
    x_stream = std::move(stream);
    x_stream->set_handler(this);
    zk::ConnectRequest connect;
    connect.time_out = 30'000;
    connect.passwd = Bytes(16);
    x_out.int32(0);
    connect.encode(x_out);
    x_out.boolean(false);
    send(0);
}

void ZkSession::create(const std::string& path, std::size_t bytes) {
    const std::size_t frame_at = begin(zk::OpCode::create);
    zk::CreateRequest create;
    create.path = path;
    create.data = Bytes(bytes, std::byte{'x'});
    create.acl = {zk::Acl{.perms = zk::Permission::kAll, .id = zk::world_anyone()}};
    create.encode(x_out);
    send(frame_at);
}

void ZkSession::set(const std::string& path, std::size_t bytes) {
    const std::size_t frame_at = begin(zk::OpCode::set_data);
    x_set.path = path;
    if (!x_set.data || x_set.data->size() != bytes) {
        x_set.data = Bytes(bytes, std::byte{'x'});
    }
    x_set.version = -1;
    x_set.encode(x_out);
    send(frame_at);
}

void ZkSession::get(const std::string& path, bool watch) {
    const std::size_t frame_at = begin(zk::OpCode::get_data);
    zk::GetDataRequest get;
    get.path = path;
    get.watch = watch;
    get.encode(x_out);
    send(frame_at);
}

std::size_t ZkSession::begin(zk::OpCode code) {
    const std::size_t frame_at = x_out.size();
    x_out.int32(0);
    x_out.int32(++x_xid);
    x_out.int32(static_cast<std::int32_t>(code));
    return frame_at;
}

void ZkSession::send(std::size_t frame_at) {
    x_out.patch_int32(frame_at, static_cast<std::int32_t>(x_out.size() - frame_at - 4));
    if (!x_is_reading) {
        flush();
    }
}

void ZkSession::flush() {
    if (x_out.size() > 0) {
        x_stream->write(Bytes(x_out.view().begin(), x_out.view().end()));
        x_out.clear();
    }
}

std::size_t ZkSession::on_bytes(BytesView bytes) {
    x_is_reading = true;
    std::size_t consumed = 0;
    while (bytes.size() - consumed >= 4) {
        wire::Reader reader(bytes.subspan(consumed));
        const auto size = static_cast<std::size_t>(reader.int32());
        if (reader.remaining() < size) {
            break;
        }
        consumed += 4 + size;
        take_answer(reader);
    }
    x_is_reading = false;
    flush();
    return consumed;
}

void ZkSession::take_answer(wire::Reader& reader) {
    if (!x_open) {
        x_open = true;
        opened();
        return;
    }
    const std::int32_t xid = reader.int32();
    reader.skip(8);
    const std::int32_t error = reader.int32();
    xid == zk::kNotificationXid ? notified() : answered(error);
}

void ZkSession::lost(const Status& why) {
    fmt::print(stderr, "zk_bench: the server closed a connection: {}\n",
               why ? "in order" : why.error().message);
    std::exit(1);
}

}  // namespace millrace::bench
