/* The command line. */
#ifndef OPTIONS_H
#define OPTIONS_H

#include "http.h"

typedef enum { COMMAND_HELP, COMMAND_VERSION, COMMAND_KEY, COMMAND_JOIN, COMMAND_RUN, COMMAND_STATUS } command;

typedef struct {
  command command;
  const char *data, *out, *token_file, *key_file, *hook;
  size_t public_key_size;    /* of --key-type, or 0 */
  uint32_t interval_seconds; /* or 0 */
  http_address proxy;        /* with the port 0 if there is none */
  bool is_once, has_no_crl, is_verbose;
} options;

int options_parse(options *given, int count, char **words);
void options_print_help(void);

#endif
