// What a replicated, synced write costs with Millrace's design alone: receive a batch, check its
// CRC, write it through the page cache, pass it to two followers with sendfile, and acknowledge it
// when all three have synced it. Each connection of produce_load gets a leader and two followers,
// which are threads connected over TCP. Usage: write_floor PORT DIRECTORY
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <isa-l/crc.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <unistd.h>

enum { kFollowers = 2, kFrameBytesMax = 1 << 20, kChecksumAt = 17, kCheckedFrom = 21 };

static const char* directory;

static long must(long result, const char* what) {
    if (result < 0) {
        err(1, "%s", what);
    }
    return result;
}

static uint32_t number_at(const unsigned char* bytes, size_t size) {
    uint32_t number = 0;
    for (size_t i = 0; i < size; ++i) {
        number = number << 8 | bytes[i];
    }
    return number;
}

// Returns the size of the frame without its length field, or 0 when the peer has closed.
static size_t receive_frame(int peer, unsigned char* frame) {
    if (recv(peer, frame, 4, MSG_WAITALL) != 4) {
        return 0;
    }
    const size_t size = number_at(frame, 4);
    if (size > kFrameBytesMax || recv(peer, frame, size, MSG_WAITALL) != (ssize_t)size) {
        errx(1, "a frame is too large or truncated");
    }
    return size;
}

// The file has no name, so its space is freed when it is closed.
static int create_log(void) {
    return (int)must(open(directory, O_TMPFILE | O_RDWR, 0600), directory);
}

static void append(int log, unsigned char* batch, size_t size) {
    if (~crc32_iscsi(batch + kCheckedFrom, (int)size - kCheckedFrom, ~0U) !=
        number_at(batch + kChecksumAt, 4)) {
        errx(1, "the checksum of a batch is wrong");
    }
    if (write(log, batch, size) != (ssize_t)size) {
        err(1, "write");
    }
}

static int new_socket(void) {
    const int made = (int)must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    const int on = 1;
    setsockopt(made, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return made;
}

static int listen_at(struct sockaddr_in* address) {
    const int listener = new_socket();
    socklen_t size = sizeof *address;
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    must(bind(listener, (struct sockaddr*)address, size), "bind");
    must(listen(listener, SOMAXCONN), "listen");
    must(getsockname(listener, (struct sockaddr*)address, &size), "getsockname");
    return listener;
}

static void serve_next(int listener, void* (*serve)(void*)) {
    pthread_t thread;
    const intptr_t peer = must(accept(listener, NULL, NULL), "accept");
    if (pthread_create(&thread, NULL, serve, (void*)peer) != 0) {
        errx(1, "cannot start a thread");
    }
    pthread_detach(thread);
}

// The logs stay open until the process ends, so that their deletion is not measured.
static void* follow(void* argument) {
    const int leader = (int)(intptr_t)argument;
    const int log = create_log();
    unsigned char batch[kFrameBytesMax];
    for (size_t size; (size = receive_frame(leader, batch)) > 0;) {
        append(log, batch, size);
        must(fdatasync(log), "fdatasync");
        must(send(leader, "", 1, 0), "send");
    }
    return NULL;
}

static void* lead(void* argument) {
    const int client = (int)(intptr_t)argument;
    const int log = create_log();
    struct sockaddr_in address = {0};
    const int listener = listen_at(&address);
    int followers[kFollowers];
    for (int i = 0; i < kFollowers; ++i) {
        followers[i] = new_socket();
        must(connect(followers[i], (struct sockaddr*)&address, sizeof address), "connect");
        serve_next(listener, follow);
    }
    unsigned char frame[kFrameBytesMax];
    off_t end = 0;
    for (size_t size; (size = receive_frame(client, frame)) > 0;) {
        // A Produce request of version 7 with one batch, behind the client id and the topic.
        size_t at = 10 + number_at(frame + 8, 2) + 12;
        at += 2 + number_at(frame + at, 2) + 12;
        append(log, frame + at, size - at);
        const off_t start = end;
        end += (off_t)(size - at);
        for (int i = 0; i < kFollowers; ++i) {
            must(send(followers[i], frame + at - 4, 4, MSG_MORE), "send");
            for (off_t position = start; position < end;) {
                must(sendfile(followers[i], log, &position, (size_t)(end - position)), "sendfile");
            }
        }
        must(fdatasync(log), "fdatasync");
        for (int i = 0; i < kFollowers; ++i) {
            must(recv(followers[i], frame, 1, 0), "recv");
        }
        static const unsigned char kResponse[12] = {0, 0, 0, 8};  // it names no topic
        must(send(client, kResponse, sizeof kResponse, 0), "send");
    }
    return NULL;
}

int main(int argc, char** argv) {
    if (argc != 3) {
        errx(2, "usage: write_floor PORT DIRECTORY");
    }
    directory = argv[2];
    struct sockaddr_in address = {.sin_port = htons((uint16_t)atoi(argv[1]))};
    const int listener = listen_at(&address);
    must(write(STDOUT_FILENO, "ready\n", 6), "write");
    for (;;) {
        serve_next(listener, lead);
    }
}
