/*
 * Preloaded into swarmkeep-lite, replaces its monotonic clock, and ends it with the status 98 after END_SECONDS.
 * Sleeps take no real time, and each connection takes DELAY_SECONDS. After a burst, an answer trickles,
 * unless BYTES_PER_SECOND gives the link a steady speed.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define BURST_BYTES 100000
#define SECONDS_PER_BYTE 9

static struct timespec now;
static size_t received;

/* With START_SECONDS, the machine has been running for that long. */
__attribute__((constructor)) static void start(void) {
  if (getenv("START_SECONDS")) now.tv_sec = atoi(getenv("START_SECONDS"));
}

static void move_to(struct timespec time) {
  now = time;
  if (now.tv_sec > atoi(getenv("END_SECONDS"))) _exit(98);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (clock != CLOCK_BOOTTIME) return (int)syscall(SYS_clock_gettime, clock, time);
  *time = now;
  return 0;
}

/* With WALL_SECONDS, the machine's clock shows that time. */
time_t time(time_t *out) {
  struct timespec real;
  clock_gettime(CLOCK_REALTIME, &real);
  if (getenv("WALL_SECONDS")) real.tv_sec = atol(getenv("WALL_SECONDS"));
  return out ? (*out = real.tv_sec) : real.tv_sec;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *end, struct timespec *rest) {
  move_to(*end);
  return 0;
}

int sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *pause) {
  int pending = (int)syscall(SYS_rt_sigtimedwait, signals, info, &(struct timespec){0, 0}, _NSIG / 8);
  long nanoseconds = now.tv_nsec + pause->tv_nsec;
  if (pending < 0)
    move_to((struct timespec){now.tv_sec + pause->tv_sec + nanoseconds / 1000000000, nanoseconds % 1000000000});
  return pending;
}

int poll(struct pollfd *watched, nfds_t count, int milliseconds) {
  return (int)syscall(SYS_ppoll, watched, count, NULL, NULL, 0);
}

int connect(int socket, const struct sockaddr *address, socklen_t size) {
  move_to((struct timespec){now.tv_sec + atoi(getenv("DELAY_SECONDS")), now.tv_nsec});
  received = 0;
  return (int)syscall(SYS_connect, socket, address, size);
}

ssize_t recv(int socket, void *out, size_t size, int flags) {
  if (getenv("BYTES_PER_SECOND")) {
    ssize_t count = recvfrom(socket, out, size, flags, NULL, NULL);
    size_t speed = (size_t)atoi(getenv("BYTES_PER_SECOND"));
    if (count > 0) received += (size_t)count;
    move_to((struct timespec){now.tv_sec + (time_t)(received / speed), now.tv_nsec});
    received %= speed;
    return count;
  }
  size_t room = received < BURST_BYTES ? BURST_BYTES - received : 1;
  if (received >= BURST_BYTES) move_to((struct timespec){now.tv_sec + SECONDS_PER_BYTE, now.tv_nsec});
  ssize_t count = recvfrom(socket, out, size < room ? size : room, flags, NULL, NULL);
  if (count > 0) received += (size_t)count;
  return count;
}

/* With NO_RANDOM, fails as before Linux 3.17. */
ssize_t getrandom(void *out, size_t size, unsigned flags) {
  if (!getenv("NO_RANDOM")) return syscall(SYS_getrandom, out, size, flags);
  errno = ENOSYS;
  return -1;
}
