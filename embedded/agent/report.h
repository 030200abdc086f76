/* Errors and warnings: a message, a stable code and the next step, on the standard error. */
#ifndef REPORT_H
#define REPORT_H

#include "swarmkeep.h"

/* Reports a failure, and returns its exit code. */
int report(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports a problem after which the agent goes on. */
void report_warning(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports errno for a file or folder. `name` is a file in `path`, or null. */
int report_file(const char *path, const char *name, const char *participle);
/* Reports why the library could not do what was due. `detail` describes the last request or write that has failed. */
int report_problem(sk_status problem, const char *refusal, const char *detail);

/* Chooses whether the following reports are warnings, after which the agent goes on. Returns the previous choice. */
bool report_as_warnings(bool is_warning);

typedef struct {
  char text[32];
} date_text;

/* Formats seconds since 1970 as in RFC 3339. */
date_text date_of(uint64_t seconds);

#endif
