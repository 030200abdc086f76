/* The commands, one a file. Throughout the agent, an int result is 0 or the exit code of a reported failure. */
#ifndef COMMANDS_H
#define COMMANDS_H

#include "options.h"

int command_key(const options *given);
int command_join(const options *given);
int command_run(const options *given);
int command_status(const options *given);

#endif
