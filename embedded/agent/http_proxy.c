/* Parses a proxy's address and the exceptions to it, as src/base/net/proxy-settings.ts does. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <utils.h>

#include "http.h"

#define DEFAULT_PORT 80
#define ENTRY_LIMIT 272
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define SEPARATORS ", \t\r\n"

/* At a proxy, these would refer to another machine. An entry ALSO_LOCAL sends them there all the same. */
#define LOCAL "127.0.0.0/8,localhost,::1,0.0.0.0,::,169.254.0.0/16,fe80::/10"
#define ALSO_LOCAL "<-loopback>"

enum { IPV4_BITS = 32, IPV6_BITS = 128, IPV6_SIZE = 16, IPV4_OFFSET = 12 };

static bool parse_number(const char *text, unsigned long limit, unsigned long *number) {
  char *end = NULL;
  *number = strtoul(text, &end, 10);
  return isdigit((unsigned char)*text) && !*end && *number <= limit;
}

/* Cuts `host`, `host:port`, `[host]` or `[host]:port` in place. Returns the host, or null. A missing port is 0. */
static char *split_port(char *text, unsigned long *port) {
  *port = 0;
  char *colon = strrchr(text, ':');
  if (*text == '[') {
    char *end = strchr(++text, ']');
    if (!end || (end[1] && end + 1 != colon)) return NULL;
    *end = '\0';
    if (!end[1]) return text;
  }
  if (!colon) return text;
  *colon = '\0';
  return parse_number(colon + 1, UINT16_MAX, port) && *port > 0 ? text : NULL;
}

/* Returns the bits of an IP address, or 0. IPv4 is mapped into IPv6 (RFC 4291, section 2.5.5.2). */
static unsigned parse_ip(const char *text, uint8_t address[IPV6_SIZE]) {
  if (inet_pton(AF_INET6, text, address) == 1) return IPV6_BITS;
  memset(address, 0, IPV6_SIZE);
  address[IPV4_OFFSET - 2] = address[IPV4_OFFSET - 1] = UINT8_MAX;
  return inet_pton(AF_INET, text, address + IPV4_OFFSET) == 1 ? IPV4_BITS : 0;
}

/* ---- The address ---- */

/* Encodes user:password for Basic authentication (RFC 7617). A % without two hexadecimal digits stands for itself. */
static const char *parse_login(const char *text, const char *end, http_proxy *proxy) {
  uint8_t login[HTTP_LOGIN_LIMIT + 1];
  size_t size = 0;
  bool has_password = false;
  for (; text < end; text++) {
    uint8_t byte = (uint8_t)*text;
    if (strchr("/?#", byte)) return "its user or password has a special character that is not percent-encoded";
    has_password = has_password || byte == ':';
    if (byte == '%' && isxdigit((unsigned char)text[1]) && isxdigit((unsigned char)text[2])) {
      byte = (uint8_t)strtoul((char[]){text[1], text[2], '\0'}, NULL, 16);
      text += 2;
    }
    if (iscntrl(byte)) return "its user or password has a control character";
    if (byte == ':' && !has_password) return "its user has a colon";
    if (size == HTTP_LOGIN_LIMIT) return "its user and password have more than 512 bytes";
    login[size++] = byte;
  }
  if (!has_password) login[size++] = ':';
  if (size > 1) sodium_bin2base64(proxy->login, sizeof proxy->login, login, size, sodium_base64_VARIANT_ORIGINAL);
  return NULL;
}

/* An IPv6 address may have a zone, after % or %25 (RFC 6874). */
static bool normalise_host(char *host) {
  if (!strchr(host, ':')) return *host && !host[strspn(host, ALPHANUMERIC ".-_")];
  uint8_t address[IPV6_SIZE];
  char *zone = strchr(host, '%');
  if (zone) *zone = '\0';
  if (!parse_ip(host, address)) return false;
  if (!zone) return true;
  *zone++ = '%';
  if (!strncmp(zone, "25", 2) && zone[2]) memmove(zone, zone + 2, strlen(zone + 2) + 1);
  return *zone && !zone[strspn(zone, ALPHANUMERIC ".-_")];
}

const char *http_parse_proxy(const char *text, http_proxy *proxy) {
  *proxy = (http_proxy){0};
  while (isspace((unsigned char)*text)) text++;
  size_t scheme = strspn(text, ALPHANUMERIC "+.-");
  if (!strncmp(text + scheme, "://", 3)) {
    if (!strncasecmp(text, "https:", 6)) return "it begins with https://, but this agent has no TLS";
    if (!strncasecmp(text, "socks", 5)) return "SOCKS is not supported";
    if (strncasecmp(text, "http:", 5) != 0) return "its scheme is not http://";
    text += scheme + 3;
  }
  /* The last @ ends the password, so that no part of it is taken for the host, which messages name. */
  const char *at = strrchr(text, '@');
  const char *failure = at ? parse_login(text, at, proxy) : NULL;
  if (failure) return failure;
  if (at) text = at + 1;

  size_t size = strlen(text);
  while (size > 0 && isspace((unsigned char)text[size - 1])) size--;
  if (size > 0 && text[size - 1] == '/') size--;
  char authority[ENTRY_LIMIT];
  if (size >= sizeof authority) return "its host is too long";
  memcpy(authority, text, size);
  authority[size] = '\0';
  if (strpbrk(authority, "/?#")) return "it has a path";
  unsigned long port = 0;
  char *host = split_port(authority, &port);
  if (!host) return "its port is not a number from 1 to 65535";
  if (!normalise_host(host) || strlen(host) >= sizeof proxy->host) return "its host is not a name or an IP address";
  memcpy(proxy->host, host, strlen(host) + 1);
  proxy->port = port ? (uint16_t)port : DEFAULT_PORT;
  return NULL;
}

/* ---- The exceptions ---- */

static bool is_in_range(const uint8_t address[IPV6_SIZE], char *range) {
  char *slash = strchr(range, '/');
  if (slash) *slash = '\0';
  uint8_t first[IPV6_SIZE];
  unsigned bits = parse_ip(range, first);
  unsigned long length = bits;
  if (bits == 0 || (slash && !parse_number(slash + 1, bits, &length))) return false;
  for (unsigned bit = 0; bit < IPV6_BITS - bits + length; bit++)
    if ((address[bit / 8] ^ first[bit / 8]) & 0x80 >> bit % 8) return false;
  return true;
}

static size_t size_without_dot(const char *name) {
  size_t size = strlen(name);
  return size > 0 && name[size - 1] == '.' ? size - 1 : size;
}

static bool is_in_domain(const char *host, const char *domain) {
  domain += !strncmp(domain, "*.", 2) ? 2 : *domain == '.';
  size_t host_size = size_without_dot(host);
  size_t size = size_without_dot(domain);
  if (size == 0 || size > host_size) return false;
  const char *end = host + host_size - size;
  return !strncasecmp(end, domain, size) && (end == host || end[-1] == '.');
}

static bool covers(char *entry, const char *host, uint16_t port) {
  if (!strcmp(entry, "*")) return true;
  unsigned long only_port = 0;
  bool is_bare_ipv6 = *entry != '[' && strchr(entry, ':') != strrchr(entry, ':');
  char *pattern = is_bare_ipv6 ? entry : split_port(entry, &only_port);
  if (!pattern || (only_port && only_port != port)) return false;
  uint8_t address[IPV6_SIZE];
  return parse_ip(host, address) ? is_in_range(address, pattern) : is_in_domain(host, pattern);
}

/* Removes the next entry of a list. One that is too long for any host becomes empty. */
static bool take_entry(const char **list, char entry[ENTRY_LIMIT]) {
  *list += strspn(*list, SEPARATORS);
  size_t size = strcspn(*list, SEPARATORS);
  size_t kept = size < ENTRY_LIMIT ? size : 0;
  memcpy(entry, *list, kept);
  entry[kept] = '\0';
  *list += size;
  return size > 0;
}

bool http_bypasses_proxy(const char *exceptions, const char *host, uint16_t port) {
  const char *local = LOCAL;
  char entry[ENTRY_LIMIT];
  while (take_entry(&exceptions, entry)) {
    if (!strcasecmp(entry, ALSO_LOCAL)) local = "";
    if (covers(entry, host, port)) return true;
  }
  while (take_entry(&local, entry))
    if (covers(entry, host, port)) return true;
  return false;
}
