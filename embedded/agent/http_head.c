/* Parses the head of an HTTP answer (RFC 9112, sections 2.2 and 4 to 6). */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "http.h"

enum { STATUS_DIGITS = 3, SWITCHING_PROTOCOLS = 101, FIRST_FINAL = 200, NO_CONTENT = 204, NOT_MODIFIED = 304 };

static void drop(sk_bytes *text, size_t size) { *text = (sk_bytes){text->data + size, text->size - size}; }

/* Removes `name` from the start of a text, in any case. */
static bool skip(sk_bytes *text, const char *name) {
  size_t size = strlen(name);
  if (text->size < size || strncasecmp((const char *)text->data, name, size) != 0) return false;
  drop(text, size);
  return true;
}

/* Removes a number, and returns the count of its digits. */
static size_t skip_number(sk_bytes *text, size_t *number) {
  size_t digits = 0;
  for (*number = 0; digits < text->size && isdigit(text->data[digits]); digits++)
    *number = *number >= SIZE_MAX / 10 ? SIZE_MAX : *number * 10 + (size_t)(text->data[digits] - '0');
  drop(text, digits);
  return digits;
}

/* The line ends of a folded field count as spaces (section 5.2). */
static void skip_spaces(sk_bytes *text) {
  while (text->size > 0 && isspace(*text->data)) drop(text, 1);
}

/* Removes the spaces and commas between the items of a list. Returns whether an item follows. */
static bool has_item(sk_bytes *list) {
  do skip_spaces(list);
  while (skip(list, ","));
  return list->size > 0;
}

/* Removes a line, with its line feed. The result is empty if that has not arrived. */
static sk_bytes take_line(sk_bytes *text) {
  const uint8_t *end = text->size > 0 ? memchr(text->data, '\n', text->size) : NULL;
  sk_bytes line = {text->data, end ? (size_t)(end - text->data) + 1 : 0};
  if (end) drop(text, line.size);
  return line;
}

static bool is_empty_line(sk_bytes line) { return skip(&line, "\n") || skip(&line, "\r\n"); }

static bool parse_status(sk_bytes line, size_t *minor_version, size_t *status) {
  if (!skip(&line, "HTTP/1.") || skip_number(&line, minor_version) != 1 || !skip(&line, " ")) return false;
  skip_spaces(&line);
  return skip_number(&line, status) == STATUS_DIGITS && *status >= 100 && isspace(*line.data);
}

/* A length may be repeated, in one field or several (section 6.3). */
static bool parse_length(sk_bytes value, http_head *head) {
  do {
    size_t length = 0;
    skip_spaces(&value);
    if (!skip_number(&value, &length) || (head->framing == HTTP_BY_LENGTH && length != head->body_size)) return false;
    head->framing = HTTP_BY_LENGTH;
    head->body_size = length;
    skip_spaces(&value);
  } while (skip(&value, ","));
  return value.size == 0;
}

static bool parse_fields(http_head *head, bool may_have_chunks) {
  bool is_length_valid = true;
  bool has_chunks = false;
  for (sk_bytes rest = head->headers; rest.size > 0;) {
    sk_bytes field = take_line(&rest);
    while (rest.size > 0 && isblank(*rest.data)) field.size += take_line(&rest).size;
    if (skip(&field, "content-length:")) {
      is_length_valid = is_length_valid && parse_length(field, head);
    } else if (skip(&field, "content-type:")) {
      head->is_web_page = has_item(&field) && skip(&field, "text/html");
    } else if (skip(&field, "transfer-encoding:")) {
      /* The request has no TE, so it allows no other coding (section 7.4). */
      if (!may_have_chunks || has_chunks || !has_item(&field) || !skip(&field, "chunked") || has_item(&field))
        return false;
      has_chunks = true;
    }
  }
  if (!has_chunks) return is_length_valid;
  head->framing = HTTP_BY_CHUNKS;
  head->body_size = 0;
  return true;
}

http_progress http_parse_head(sk_bytes received, http_head *head) {
  *head = (http_head){0};
  sk_bytes rest = {received.data, received.size < HTTP_HEAD_LIMIT ? received.size : HTTP_HEAD_LIMIT};
  size_t minor_version = 0;
  size_t status = 0;
  for (sk_bytes line = take_line(&rest); line.size > 0; line = take_line(&rest)) {
    if (!is_empty_line(line)) {
      if (status != 0) continue;
      if (!parse_status(line, &minor_version, &status)) return HTTP_INVALID;
      if (status >= FIRST_FINAL || status == SWITCHING_PROTOCOLS) head->status = (unsigned)status;
      head->headers.data = rest.data;
    } else if (head->status == 0) {
      status = 0; /* the end of an interim answer */
    } else {
      head->headers.size = (size_t)(line.data - head->headers.data);
      head->size = (size_t)(rest.data - received.data);
      if (status > SWITCHING_PROTOCOLS && status != NO_CONTENT && status != NOT_MODIFIED)
        return parse_fields(head, minor_version > 0) ? HTTP_COMPLETE : HTTP_INVALID;
      head->framing = HTTP_BY_LENGTH;
      return HTTP_COMPLETE;
    }
  }
  return received.size < HTTP_HEAD_LIMIT ? HTTP_INCOMPLETE : HTTP_INVALID;
}
