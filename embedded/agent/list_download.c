#include <unistd.h>

#include "agent.h"
#include "clock.h"

#define USUAL_MILLISECONDS 600000
/* The longest list needs this many at 1 kB/s. */
#define MOST_DOUBLINGS 7
/* A renewal begins with at least a third of the lifetime left, so a download may take a quarter. */
#define LIFETIME_PARTS 4

static const char *outcome(list_download *it, bool has_room) {
  it->lacks_room = !has_room;
  return has_room ? NULL : "the device has no room for the list";
}

static const char *begin(void *context, size_t size) {
  list_download *it = context;
  kept_list *kept = &it->data->list;
  /* A long list gives up its memory if crl.pem has it, from where it returns after a failure. */
  it->has_released = kept->der.size > SPOOL_SMALL_SIZE && kept_list_is_in(it->data, it->spool.folders[0]);
  if (it->has_released) mapping_release(&kept->der);
  it->size = size;
  return outcome(it, spool_begin(&it->spool, size));
}

static const char *append(void *context, const uint8_t *bytes, size_t size) {
  list_download *it = context;
  if (it->spool.size + size > it->size) it->size = it->spool.size + size;
  return outcome(it, spool_append(&it->spool, bytes, size));
}

/* A server could send a forged list slowly, so a download gets more time only after one has run out of it. */
static uint64_t allowed_milliseconds(const data_folder *data) {
  sk_identity identity = data_folder_identity(data);
  uint64_t now = validity_now(&identity);
  uint64_t spare = identity.expires > now ? (identity.expires - now) * 1000 / LIFETIME_PARTS : 0;
  uint64_t wanted = (uint64_t)USUAL_MILLISECONDS << data->list.doublings;
  return wanted < spare ? wanted : spare > USUAL_MILLISECONDS ? spare : USUAL_MILLISECONDS;
}

void list_download_begin(list_download *it, data_folder *data, size_t limit) {
  *it = (list_download){
      .sink = {it, begin, append, allowed_milliseconds(data)},
      .data = data,
      .spool = {.folders = {folder_open(data->given->out), data->store.folder}, .limit = limit, .file = -1},
      .began = clock_milliseconds(),
  };
}

sk_bytes list_download_content(list_download *it, bool is_complete) {
  sk_bytes content = spool_end(&it->spool);
  if (it->spool.folders[0] >= 0) close(it->spool.folders[0]);
  if (is_complete && content.size < it->spool.size) it->lacks_room = true;
  it->is_late = !is_complete && clock_milliseconds() - it->began >= it->sink.milliseconds;
  return content;
}

void list_download_end(list_download *it, sk_bytes *content, bool is_accepted) {
  unsigned *doublings = &it->data->list.doublings;
  if (it->is_late && *doublings < MOST_DOUBLINGS) ++*doublings;
  if (!is_accepted) {
    mapping_release(content);
    if (it->has_released) kept_list_recall(it->data);
    return;
  }
  /* The next list gets twice the time that this one has needed. */
  uint64_t needed = clock_milliseconds() - it->began;
  for (*doublings = 0; (uint64_t)USUAL_MILLISECONDS << *doublings < 2 * needed && *doublings < MOST_DOUBLINGS;)
    ++*doublings;
  kept_list_take(it->data, content);
}
