/* Parses the head of an HTTP answer (RFC 9112, sections 4 to 6). */
#include <string.h>
#include <strings.h>

#include "http.h"

/* Removes `name` from the start of a line, in any case. */
static bool skip(sk_bytes *line, const char *name) {
  size_t size = strlen(name);
  if (line->size < size || strncasecmp((const char *)line->data, name, size) != 0) return false;
  *line = (sk_bytes){line->data + size, line->size - size};
  return true;
}

/* Removes a number of at most nine digits. */
static bool skip_number(sk_bytes *line, size_t *number) {
  size_t digits = 0;
  for (*number = 0; digits < line->size && line->data[digits] >= '0' && line->data[digits] <= '9'; digits++) {
    if (digits == 9) return false;
    *number = *number * 10 + (size_t)(line->data[digits] - '0');
  }
  *line = (sk_bytes){line->data + digits, line->size - digits};
  return digits > 0;
}

static void skip_spaces(sk_bytes *line) {
  while (skip(line, " ") || skip(line, "\t")) continue;
}

static bool parse_status(sk_bytes line, unsigned *status) {
  size_t number = 0;
  if (!(skip(&line, "HTTP/1.1 ") || skip(&line, "HTTP/1.0 ")) || !skip_number(&line, &number)) return false;
  *status = (unsigned)number;
  return number >= 200 && number <= 599;
}

static bool parse_length(sk_bytes value, size_t *length) {
  skip_spaces(&value);
  if (!skip_number(&value, length)) return false;
  skip_spaces(&value);
  return value.size == 1;
}

http_progress http_parse_head(sk_bytes received, http_head *head) {
  *head = (http_head){0};
  bool has_length = false;
  for (size_t at = 0; at < received.size;) {
    const uint8_t *start = received.data + at;
    const uint8_t *end = memchr(start, '\n', received.size - at);
    if (!end) break;
    sk_bytes line = {start, (size_t)(end - start)}; /* with its carriage return */
    if (line.size == 0 || end[-1] != '\r') return HTTP_INVALID;
    at += line.size + 1;
    if (start == received.data) {
      if (!parse_status(line, &head->status)) return HTTP_INVALID;
      head->headers.data = end + 1;
    } else if (line.size == 1) {
      head->headers.size = (size_t)(start - head->headers.data);
      head->size = at;
      return has_length ? HTTP_COMPLETE : HTTP_INVALID;
    } else if (skip(&line, "content-length:")) {
      if (has_length || !parse_length(line, &head->body_size)) return HTTP_INVALID;
      has_length = true;
    }
  }
  return received.size < HTTP_HEAD_LIMIT ? HTTP_INCOMPLETE : HTTP_INVALID;
}
