// Usage: model-disk FILE MEBIBYTES IOPS MEBIBYTES_PER_SECOND LATENCY_US
//
// Mounts a model of a network volume over FILE, as the backing file of a loop device. The contents are in memory.
// Requests are served in order, at the given rates with a burst of 50 ms, and each takes the latency on top.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 34
#include <fuse_lowlevel.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

// The kernel sends far fewer requests at a time than the queue has slots.
enum { SLOTS = 4096, MAX_IN_FLIGHT = 64, BYTES_PER_OPERATION = 256 << 10 };
static const double BURST_S = 0.05;

struct operation {
  fuse_req_t request;
  double due_s;
  size_t size;
  // The bytes of a read, or NULL for a write.
  const char *source;
};

static struct operation queue[SLOTS];
static unsigned head, tail;
static char *contents;
static size_t capacity;
static double iops, bytes_per_s, latency_s;
// The times until which earlier requests have used up each of the two rates.
static double operations_free_s, bytes_free_s;

static double now_s(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static double max(double a, double b) { return a > b ? a : b; }

static void enqueue(fuse_req_t request, size_t size, const char *source) {
  double now = now_s();
  operations_free_s = max(operations_free_s, now - BURST_S) + 1 / iops;
  bytes_free_s = max(bytes_free_s, now - BURST_S) + size / bytes_per_s;
  double due_s = max(now, max(operations_free_s, bytes_free_s)) + latency_s;
  queue[tail++ % SLOTS] = (struct operation){request, due_s, size, source};
}

// Replies to the operations that are due, and returns the time until the next one is.
static struct timespec complete_due(void) {
  for (; head != tail && queue[head % SLOTS].due_s <= now_s(); head++) {
    struct operation done = queue[head % SLOTS];
    if (done.source) fuse_reply_buf(done.request, done.source, done.size);
    else fuse_reply_write(done.request, done.size);
  }
  double wait_s = head == tail ? 1 : max(0, queue[head % SLOTS].due_s - now_s());
  return (struct timespec){wait_s, (wait_s - (long)wait_s) * 1e9};
}

static void on_init(void *data, struct fuse_conn_info *connection) {
  connection->max_write = BYTES_PER_OPERATION;
  connection->max_background = connection->congestion_threshold = MAX_IN_FLIGHT;
  connection->want &= ~FUSE_CAP_SPLICE_READ;
}

static void on_getattr(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info *file) {
  fuse_reply_attr(request, &(struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = capacity}, 1e6);
}

static void on_read(fuse_req_t request, fuse_ino_t inode, size_t size, off_t at, struct fuse_file_info *file) {
  enqueue(request, size, contents + at);
}

static void on_write(fuse_req_t request, fuse_ino_t inode, const char *bytes, size_t size, off_t at,
                     struct fuse_file_info *file) {
  memcpy(contents + at, bytes, size);
  enqueue(request, size, NULL);
}

int main(int argc, char **argv) {
  if (argc != 6) return 2;
  capacity = (size_t)atol(argv[2]) << 20;
  iops = atof(argv[3]);
  bytes_per_s = atof(argv[4]) * (1 << 20);
  latency_s = atof(argv[5]) / 1e6;
  // The memory is populated, because page faults of the model would count as the disk's latency.
  contents = mmap(NULL, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  struct fuse_lowlevel_ops handlers = {.init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write};
  struct fuse_args args = FUSE_ARGS_INIT(1, argv);
  struct fuse_session *session = fuse_session_new(&args, &handlers, sizeof handlers, NULL);
  if (contents == MAP_FAILED || !session || fuse_session_mount(session, argv[1])) return 1;
  for (struct fuse_buf buffer = {0};;) {
    struct timespec wait = complete_due();
    if (ppoll(&(struct pollfd){fuse_session_fd(session), POLLIN}, 1, &wait, NULL) <= 0) continue;
    if (fuse_session_receive_buf(session, &buffer) <= 0) return 0;
    fuse_session_process_buf(session, &buffer);
  }
}
