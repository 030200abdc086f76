/* Finds the content and the end of an HTTP body (RFC 9112, sections 6.3 and 7.1). Drops extensions and trailers. */
#include <ctype.h>
#include <string.h>

#include "http.h"

/* Each byte of content makes up for this much framing. So tiny chunks pass, and endless extensions do not. */
#define FRAMING_PER_BYTE 32

enum { SIZE_START, SIZE, AFTER_SIZE, EXTENSION, CONTENT, AFTER_CONTENT, TRAILER_START, TRAILER, ENDED, BROKEN };

http_body http_body_begin(const http_head *head) {
  unsigned step = head->framing == HTTP_BY_CHUNKS ? SIZE_START : CONTENT;
  if (head->framing == HTTP_BY_LENGTH && head->body_size == 0) step = ENDED;
  return (http_body){.framing = head->framing, .step = step, .left = head->body_size};
}

static unsigned step_after_line(const http_body *it) {
  switch (it->step) {
    case SIZE_START:
      return BROKEN;
    case AFTER_CONTENT:
      return SIZE_START;
    case TRAILER_START:
      return ENDED;
    case TRAILER:
      return TRAILER_START;
    default:
      return it->left > 0 ? CONTENT : TRAILER_START;
  }
}

/* Reads one byte of framing. As in the head, a line may end without a carriage return. */
static unsigned step_after(http_body *it, uint8_t byte) {
  if (++it->framed > HTTP_FRAMING_LIMIT || (it->is_in_end && byte != '\n')) return BROKEN;
  it->is_in_end = byte == '\r';
  if (byte == '\r') return it->step;
  if (byte == '\n') return step_after_line(it);
  if (it->step == TRAILER_START || it->step == TRAILER) return TRAILER;
  if (it->step == EXTENSION) return EXTENSION;
  if ((it->step == SIZE_START || it->step == SIZE) && isxdigit(byte)) {
    if (it->left > SIZE_MAX / 16) return BROKEN;
    it->left = it->left * 16 + (size_t)(isdigit(byte) ? byte - '0' : tolower(byte) - 'a' + 10);
    return SIZE;
  }
  if (it->step != SIZE && it->step != AFTER_SIZE) return BROKEN;
  return byte == ';' ? EXTENSION : isblank(byte) ? AFTER_SIZE : BROKEN;
}

http_progress http_body_decode(http_body *it, uint8_t *bytes, size_t *size) {
  if (it->framing == HTTP_BY_CLOSE) return HTTP_INCOMPLETE;
  size_t kept = 0;
  for (size_t at = 0; at < *size && it->step < ENDED;) {
    if (it->step != CONTENT) {
      it->step = step_after(it, bytes[at++]);
      continue;
    }
    size_t count = *size - at < it->left ? *size - at : it->left;
    memmove(bytes + kept, bytes + at, count);
    at += count;
    kept += count;
    it->left -= count;
    it->framed = count > it->framed / FRAMING_PER_BYTE ? 0 : it->framed - count * FRAMING_PER_BYTE;
    if (it->left == 0) it->step = it->framing == HTTP_BY_CHUNKS ? AFTER_CONTENT : ENDED;
  }
  *size = kept;
  return it->step == ENDED ? HTTP_COMPLETE : it->step == BROKEN ? HTTP_INVALID : HTTP_INCOMPLETE;
}
