/* swarmkeep-lite: the agent for small Linux devices (docs/devices/small-devices.md). */
#include <signal.h>
#include <stdio.h>

#include "agent.h"

int main(int count, char **words) {
  /* A closed log or a limit on file sizes must give an error, not end the agent. */
  (void)signal(SIGPIPE, SIG_IGN);
  (void)signal(SIGXFSZ, SIG_IGN);
  (void)setvbuf(stdout, NULL, _IOLBF, 0);

  options given;
  int failure = options_parse(&given, count - 1, words + 1);
  if (failure) return failure;
  switch (given.command) {
    case COMMAND_HELP:
      options_print_help();
      break;
    case COMMAND_VERSION:
      puts(LITE_VERSION);
      break;
    case COMMAND_KEY:
      failure = command_key(&given);
      break;
    case COMMAND_JOIN:
      failure = command_join(&given);
      break;
    case COMMAND_RUN:
      failure = command_run(&given);
      break;
    case COMMAND_SIGN:
      failure = command_sign(&given);
      break;
    case COMMAND_STATUS:
      failure = command_status(&given);
      break;
  }
  if (!failure && (fflush(stdout) != 0 || ferror(stdout))) return report("file-error", "the output cannot be written");
  return failure;
}
