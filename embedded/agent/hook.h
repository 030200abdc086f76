/* The user's command, which gets SWARMKEEP_FOLDER and SWARMKEEP_CHANGED as with `swarmkeep device run`. */
#ifndef HOOK_H
#define HOOK_H

/* Waits at most a minute for the command, and not for programs that it leaves in the background. */
int hook_run(const char *command, const char *folder, const char *changed);

/* Ends a running hook. Safe in a signal handler. */
void hook_stop(void);

#endif
