#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent.h"

#define HOOK_SECONDS 60
#define GRACE_SECONDS 2

/* The hook's shell, which leads a process group; or 0. */
static volatile sig_atomic_t running;
static volatile sig_atomic_t is_late;

static void become_hook(const char *script, const char *folder, const char *changed, bool has_new_revocations) {
  (void)setpgid(0, 0);
  /* Ignored and blocked signals outlast exec, also in a server that the hook starts. */
  for (int number = 1; number < NSIG; number++) (void)signal(number, SIG_DFL);
  sigset_t none;
  (void)sigemptyset(&none);
  (void)sigprocmask(SIG_SETMASK, &none, NULL);
  const char *absolute = realpath(folder, NULL);
  int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (nothing >= 0) (void)dup2(nothing, STDIN_FILENO);
  if (setenv("SWARMKEEP_FOLDER", absolute ? absolute : folder, 1) == 0 &&
      setenv("SWARMKEEP_CHANGED", changed, 1) == 0 &&
      setenv("SWARMKEEP_NEW_REVOCATIONS", has_new_revocations ? "yes" : "", 1) == 0)
    execl("/bin/sh", "sh", "-c", script, (char *)NULL);
  _exit(127);
}

/* Asks the hook to end, and the next time kills it. */
static void expire(int number) {
  (void)number;
  if (running) (void)kill(-running, is_late ? SIGKILL : SIGTERM);
  is_late = true;
  (void)alarm(GRACE_SECONDS);
}

int hook_run(const char *script, const char *folder, const char *changed, bool has_new_revocations) {
  /* If the agent's parent has ignored this signal, the hook's status would be lost. */
  (void)signal(SIGCHLD, SIG_DFL);
  (void)signal(SIGALRM, expire);
  is_late = false;
  pid_t shell = fork();
  if (shell < 0) return report("hook-failed", "the hook cannot be started: %s", strerror(errno));
  if (shell == 0) become_hook(script, folder, changed, has_new_revocations);
  (void)setpgid(shell, shell);
  running = shell;
  int status = 0;
  (void)alarm(HOOK_SECONDS);
  while (waitpid(shell, &status, 0) < 0 && errno == EINTR) continue;
  (void)alarm(0);
  if (is_late) (void)kill(-shell, SIGKILL);
  running = 0;
  if (is_late) return report("hook-failed", "the hook was stopped after %d s", HOOK_SECONDS);
  if (WIFSIGNALED(status)) return report("hook-failed", "the hook was ended by signal %d", WTERMSIG(status));
  return WEXITSTATUS(status) ? report("hook-failed", "the hook exited with %d", WEXITSTATUS(status)) : 0;
}

void hook_stop(void) {
  if (running) (void)kill(-running, SIGTERM);
}
