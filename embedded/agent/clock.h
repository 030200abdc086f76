/* A monotonic clock that keeps counting while the machine is suspended. */
#ifndef CLOCK_H
#define CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_milliseconds(void) {
  struct timespec now = {0, 0};
  (void)clock_gettime(CLOCK_BOOTTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static inline void clock_sleep_until(uint64_t milliseconds) {
  struct timespec end = {(time_t)(milliseconds / 1000), (long)(milliseconds % 1000) * 1000000};
  (void)clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &end, NULL);
}

#endif
