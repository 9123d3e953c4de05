// delay FSYNC_MICROS ROUND_TRIP_MICROS COMMAND...
//
// Executes a command, and delays the fsyncs of all its processes and the packets in netfilter queue 0. It uses
// seccomp_unotify(2) because Go programs bypass LD_PRELOAD, and NFQUEUE because some kernels lack netem.
// Requires Linux 5.19.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nfnetlink_queue.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { CAPACITY = 16384, MICROS_PER_SECOND = 1000000 };

// Events that the kernel holds. They have the same delay, so they become due in arrival order.
struct queue {
  int fd;
  void (*receive)(struct queue *);
  void (*release)(int fd, uint64_t id);
  int64_t delay_micros;
  size_t added, released;
  uint64_t ids[CAPACITY];
  int64_t due_micros[CAPACITY];
};

static int check(long result, const char *action) {
  if (result < 0) err(1, "cannot %s", action);
  return result;
}

static int64_t now_micros(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * MICROS_PER_SECOND + now.tv_nsec / 1000;
}

static void enqueue(struct queue *queue, uint64_t id) {
  if (queue->added - queue->released == CAPACITY) errx(1, "more than %d events are waiting", CAPACITY);
  size_t slot = queue->added++ % CAPACITY;
  queue->ids[slot] = id;
  queue->due_micros[slot] = now_micros() + queue->delay_micros;
}

// Releases the events that are due, and returns the time until the next one.
static int64_t release_due(struct queue *queue) {
  for (; queue->released < queue->added; queue->released++) {
    size_t slot = queue->released % CAPACITY;
    int64_t remaining = queue->due_micros[slot] - now_micros();
    if (remaining > 0) return remaining;
    queue->release(queue->fd, queue->ids[slot]);
  }
  return MICROS_PER_SECOND;
}

static int intercept_fsyncs(void) {
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 1, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
  // Go's preemption signals must not restart a delay, and the filter must not enable Spectre mitigations.
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  return check(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program), "intercept fsync");
}

// In these two functions, ENOENT means that the caller was interrupted or killed.
static void receive_fsync(struct queue *queue) {
  struct seccomp_notif call = {0};
  if (ioctl(queue->fd, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) enqueue(queue, call.id);
  else if (errno != ENOENT) err(1, "cannot receive an fsync");
}

static void release_fsync(int fd, uint64_t id) {
  struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  if (ioctl(fd, SECCOMP_IOCTL_NOTIF_SEND, &response) < 0 && errno != ENOENT) err(1, "cannot release an fsync");
}

struct message {
  struct nlmsghdr header;
  struct nfgenmsg queue;
  char attributes[256];
};

static struct message request(int type) {
  return (struct message){.header = {offsetof(struct message, attributes), NFNL_SUBSYS_QUEUE << 8 | type, NLM_F_REQUEST}};
}

static void add_attribute(struct message *message, int type, const void *value, size_t size) {
  struct nlattr attribute = {NLA_HDRLEN + size, type};
  char *end = (char *)message + message->header.nlmsg_len;
  memcpy(mempcpy(end, &attribute, NLA_HDRLEN), value, size);
  message->header.nlmsg_len += NLA_ALIGN(attribute.nla_len);
}

static int intercept_packets(void) {
  int fd = check(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER), "open netlink");
  int buffer_bytes = CAPACITY * 1024;
  check(setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_bytes, sizeof buffer_bytes), "size the netlink buffer");
  struct nfqnl_msg_config_cmd bind = {.command = NFQNL_CFG_CMD_BIND};
  struct nfqnl_msg_config_params no_payload = {.copy_mode = NFQNL_COPY_META};
  uint32_t capacity = htonl(CAPACITY), unsegmented = htonl(NFQA_CFG_F_GSO);
  struct message config = request(NFQNL_MSG_CONFIG);
  add_attribute(&config, NFQA_CFG_CMD, &bind, sizeof bind);
  add_attribute(&config, NFQA_CFG_PARAMS, &no_payload, sizeof no_payload);
  add_attribute(&config, NFQA_CFG_QUEUE_MAXLEN, &capacity, sizeof capacity);
  add_attribute(&config, NFQA_CFG_FLAGS, &unsegmented, sizeof unsegmented);
  add_attribute(&config, NFQA_CFG_MASK, &unsegmented, sizeof unsegmented);
  check(send(fd, &config, config.header.nlmsg_len, 0), "bind the packet queue");
  return fd;
}

static void receive_packet(struct queue *queue) {
  struct message message;
  check(recv(queue->fd, &message, sizeof message, 0), "receive a packet");
  if (message.header.nlmsg_type == NLMSG_ERROR) errx(1, "the kernel rejected an NFQUEUE request");
  struct nfqnl_msg_packet_hdr packet;  // the first attribute
  memcpy(&packet, message.attributes + NLA_HDRLEN, sizeof packet);
  enqueue(queue, packet.packet_id);
}

static void release_packet(int fd, uint64_t id) {
  struct nfqnl_msg_verdict_hdr accept = {htonl(NF_ACCEPT), id};
  struct message verdict = request(NFQNL_MSG_VERDICT);
  add_attribute(&verdict, NFQA_VERDICT_HDR, &accept, sizeof accept);
  check(send(fd, &verdict, verdict.header.nlmsg_len, 0), "release a packet");
}

int main(int argc, char **argv) {
  if (argc < 4) errx(2, "usage: delay FSYNC_MICROS ROUND_TRIP_MICROS COMMAND...");
  struct queue queues[] = {
      {intercept_fsyncs(), receive_fsync, release_fsync, atol(argv[1])},
      {intercept_packets(), receive_packet, release_packet, atol(argv[2]) / 2},
  };
  // The command replaces the parent, so that signals and the exit code need no forwarding.
  pid_t command = getpid();
  if (check(fork(), "fork") > 0) check(execvp(argv[3], argv + 3), "execute the command");
  check(prctl(PR_SET_PDEATHSIG, SIGKILL), "watch the command");
  if (getppid() != command) return 0;
  if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){1}) < 0) warn("no real-time priority, so load will lengthen the delays");

  for (;;) {
    struct pollfd polled[2];
    int64_t timeout = MICROS_PER_SECOND - 1;
    for (int i = 0; i < 2; i++) {
      int64_t remaining = release_due(&queues[i]);
      if (remaining < timeout) timeout = remaining;
      polled[i] = (struct pollfd){.fd = queues[i].fd, .events = POLLIN};
    }
    check(ppoll(polled, 2, &(struct timespec){.tv_nsec = timeout * 1000}, NULL), "poll");
    for (int i = 0; i < 2; i++) {
      if (polled[i].revents) queues[i].receive(&queues[i]);
    }
  }
}
