#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clock.h"
#include "agent.h"

#define HOOK_MILLISECONDS 60000
#define GRACE_MILLISECONDS 2000
#define POLL_MILLISECONDS 10

/* The hook's shell, which leads a process group; or 0. */
static volatile sig_atomic_t running;

static void become_hook(const char *script, const char *folder, const char *changed) {
  (void)setpgid(0, 0);
  (void)signal(SIGPIPE, SIG_DFL);
  (void)signal(SIGXFSZ, SIG_DFL);
  const char *absolute = realpath(folder, NULL);
  int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (nothing >= 0) (void)dup2(nothing, STDIN_FILENO);
  if (setenv("SWARMKEEP_FOLDER", absolute ? absolute : folder, 1) == 0 && setenv("SWARMKEEP_CHANGED", changed, 1) == 0)
    execl("/bin/sh", "sh", "-c", script, (char *)NULL);
  _exit(127);
}

static bool ends_within(pid_t shell, uint64_t milliseconds, int *status) {
  for (uint64_t end = clock_milliseconds() + milliseconds; waitpid(shell, status, WNOHANG) == 0;) {
    if (clock_milliseconds() >= end) return false;
    clock_sleep_until(clock_milliseconds() + POLL_MILLISECONDS);
  }
  return true;
}

int hook_run(const char *script, const char *folder, const char *changed) {
  /* If the agent's parent has ignored this signal, the hook's status would be lost. */
  (void)signal(SIGCHLD, SIG_DFL);
  pid_t shell = fork();
  if (shell < 0) return report("hook-failed", "the hook cannot be started: %s", strerror(errno));
  if (shell == 0) become_hook(script, folder, changed);
  (void)setpgid(shell, shell);
  running = shell;
  int status = 0;
  bool has_ended = ends_within(shell, HOOK_MILLISECONDS, &status);
  if (!has_ended) {
    hook_stop();
    (void)ends_within(shell, GRACE_MILLISECONDS, &status);
    (void)kill(-shell, SIGKILL);
    (void)waitpid(shell, &status, 0);
  }
  running = 0;
  if (!has_ended) return report("hook-failed", "the hook was stopped after %d s", HOOK_MILLISECONDS / 1000);
  if (WIFSIGNALED(status)) return report("hook-failed", "the hook was ended by signal %d", WTERMSIG(status));
  return WEXITSTATUS(status) ? report("hook-failed", "the hook exited with %d", WEXITSTATUS(status)) : 0;
}

void hook_stop(void) {
  if (running) (void)kill(-running, SIGTERM);
}
