#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent.h"

#define OPTION "--proxy"

static bool is_blank(const char *text) { return !text || strspn(text, " \t\r\n") == strlen(text); }

/* Leaves only the host and the port in a word of the command line or the environment, both of which `ps` shows. */
static bool erase_login(char *text) {
  const char *at = text ? strrchr(text, '@') : NULL;
  if (!at) return false;
  size_t size = strlen(text);
  size_t kept = strlen(at + 1);
  memmove(text, at + 1, kept);
  memset(text + kept, 0, size - kept);
  return true;
}

static void take(proxy_setting *it, const char *source, const char *text) {
  it->source = source;
  it->problem = http_parse_proxy(text, &it->server);
}

int proxy_read(proxy_setting *it, char *option) {
  static const char *const VARIABLES[] = {"http_proxy", "HTTP_PROXY"};
  *it = (proxy_setting){0};
  if (option) take(it, OPTION, option);
  (void)erase_login(option);
  for (size_t i = 0; i < sizeof VARIABLES / sizeof *VARIABLES; i++) {
    char *value = getenv(VARIABLES[i]);
    if (!it->source && !is_blank(value)) take(it, VARIABLES[i], value);
    /* The hook, and each server that it starts, would inherit the password. */
    if (erase_login(value)) (void)unsetenv(VARIABLES[i]);
  }
  return option && it->problem ? proxy_report_setting(it) : 0;
}

bool proxy_is_for(const proxy_setting *it, const char *host, uint16_t port) {
  if (!it->source) return false;
  if (!strcmp(it->source, OPTION)) return true;
  const char *exceptions = getenv("no_proxy");
  if (!exceptions || !*exceptions) exceptions = getenv("NO_PROXY");
  return !http_bypasses_proxy(exceptions ? exceptions : "", host, port);
}

proxy_text proxy_name(const proxy_setting *it) {
  proxy_text name;
  const http_proxy *server = &it->server;
  (void)snprintf(name.text, sizeof name.text,
                 strchr(server->host, ':') ? "the proxy [%s]:%u of %s" : "the proxy %s:%u of %s", server->host,
                 (unsigned)server->port, it->source);
  return name;
}

int proxy_report_setting(const proxy_setting *it) {
  return report("bad-proxy", "%s is not the address of an HTTP proxy: %s", it->source, it->problem);
}

bool proxy_resembles_login(const char *word) {
  const char *at = strrchr(word, '@');
  const char *colon = strchr(word, ':');
  /* A path may have both signs too. */
  return at && colon && colon < at && (strstr(word, "://") || !memchr(word, '/', (size_t)(colon - word)));
}
