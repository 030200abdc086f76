/*
 * The memory of heads (docs/protocol/small-devices.md, section 8). It has two proofs: one under the newest head, and
 * the device's own. A head with the same root fits the same branch, so it replaces the kept one in RAM, without a
 * write.
 */
#include "neighbours.h"

enum { SAVE_SECONDS = 6 * 3600 };

/* What is absent stays empty, and an absent head is older than any other. */
static sk_proof recall(sk_proof_parts kept, uint64_t index) {
  sk_proof proof = {.index = index};
  sk_status status = SK_OK;
  sk_proof_read_head(&(sk_reader){kept.head, &status}, &proof);
  sk_proof_read_branch(&(sk_reader){kept.branch, &status}, &proof);
  return proof;
}

static sk_proof own_proof(const sk_device *device) { return recall(device->state.kept.own, device->token.index); }
static sk_proof newest_proof(const sk_device *device) {
  return recall(device->state.kept.newest, device->state.kept.index);
}

/* ---- What one proof says about the device of another ---- */

/* Returns the length of the two paths up to and including the level at which they meet; 0 within one word. */
static size_t length_apart(const sk_proof *a, const sk_proof *b) {
  size_t length = 0;
  for (uint64_t differing = (a->index ^ b->index) / WORD_BITS; differing > 0; differing /= 2) length += NODE_SIZE;
  return length;
}

/* Whether the path of `known` has a subtree in which the word of `other` is unchanged. Their words must differ. */
static bool has_subtree_of(const sk_port *port, const sk_proof *known, const sk_proof *other) {
  const size_t below = length_apart(known, other) - NODE_SIZE;
  if (other->word.size == 0 || other->path.size < below || known->path.size <= below) return false;
  uint8_t node[NODE_SIZE];
  sk_proof_node(port, other, below, node);
  return sk_starts_with(sk_from(known->path, below), SK_ARRAY(node));
}

static bool shows_clear(const sk_port *port, const sk_proof *known, const sk_proof *shown) {
  if (known->word.size == 0) return false;
  return length_apart(known, shown) == 0 ? !sk_is_listed(known->word, shown->index)
                                         : has_subtree_of(port, known, shown);
}

/* Returns the device's own branch under the head of `known`, or nothing if the two proofs do not yield it. */
static sk_bytes own_branch_under(const sk_device *device, const sk_proof *known, const sk_proof *own) {
  const size_t apart = length_apart(known, own);
  if (apart == 0) return known->encoded.branch;
  if (own->index / WORD_BITS >= known->words || !has_subtree_of(device->port, known, own)) return SK_NONE;
  uint8_t sibling[NODE_SIZE];
  sk_proof_node(device->port, known, apart - NODE_SIZE, sibling);
  sk_writer branch = device->buffer;
  sk_cbor_put_bytes(&branch, own->word);
  sk_cbor_put_head(&branch, CBOR_BYTES, known->path.size);
  sk_put(&branch, SK_BYTES(own->path.data, apart - NODE_SIZE));
  sk_put(&branch, SK_ARRAY(sibling));
  sk_put(&branch, sk_from(known->path, apart));
  return sk_written(&branch);
}

/* ---- Learning ---- */

static sk_bytes copy_head(uint8_t memory[SK_SIGNED_HEAD_LIMIT], const sk_proof *proof) {
  memcpy(memory, proof->encoded.head.data, proof->encoded.head.size);
  return SK_BYTES(memory, proof->encoded.head.size);
}

/* Takes effect at once, so that older lists are refused even if the write fails. */
static void note_newest(sk_device *device, const sk_proof *proof) {
  sk_kept *kept = &device->state.kept;
  const sk_proof newest = newest_proof(device);
  if (!sk_head_is_older(newest.head, proof->head)) return;
  if (!sk_equal(newest.root, proof->root)) kept->newest.branch = SK_NONE;
  kept->newest.head = copy_head(device->newest_head, proof);
  kept->issued = proof->head.issued;
  (void)sk_known_time(device);
}

/* Returns the device's own branch if that has changed. */
static sk_bytes note_own(sk_device *device, const sk_proof *proof) {
  const sk_proof own = own_proof(device);
  if (sk_equal(own.root, proof->root)) {
    /* A BLS signature costs every neighbour a hundred times as much, so it waits until half the lifetime is over. */
    const bool is_better = proof->alg == COSE_EDDSA ? !sk_head_is_older(proof->head, own.head)
                                                    : 2 * proof->head.issued >= own.head.issued + own.head.expires;
    if (is_better) device->state.kept.own.head = copy_head(device->own_head, proof);
    return SK_NONE;
  }
  return sk_head_is_older(own.head, proof->head) ? own_branch_under(device, proof, &own) : SK_NONE;
}

static sk_status learn(sk_device *device, const sk_proof *proof) {
  note_newest(device, proof);
  const sk_bytes own_branch = note_own(device, proof);
  sk_state next = device->state;
  const bool is_new_list = next.kept.newest.branch.size == 0 && sk_equal(newest_proof(device).root, proof->root);
  if (is_new_list) {
    next.kept.newest.branch = proof->encoded.branch;
    next.kept.index = proof->index;
  }
  if (own_branch.size > 0) {
    next.kept.own = (sk_proof_parts){proof->encoded.head, own_branch};
    if (sk_head_is_older(next.head, proof->head)) {
      const bool is_listed = sk_is_listed(recall(next.kept.own, 0).word, device->token.index);
      next.standing = is_listed ? SK_STANDING_LISTED : SK_STANDING_GOOD;
      next.head = proof->head;
    }
  }
  if (!is_new_list && own_branch.size == 0 && next.kept.issued < next.kept.saved + SAVE_SECONDS) return SK_OK;
  next.kept.saved = next.kept.issued;
  const sk_status status = sk_commit(device, &next);
  /* A list counts only once a reset cannot undo it. A date can wait for the next write. */
  if (is_new_list || own_branch.size > 0) SK_TRY(status);
  device->state.kept.saved = next.kept.saved;
  /* Neighbours that know this list would refuse the device's own proof. */
  if (is_new_list && own_branch.size == 0) device->session.standing_due_ms = 0;
  return SK_OK;
}

/* ---- Checking ---- */

static sk_status check_order(const sk_check *check, const sk_proof *shown) {
  const sk_port *port = check->device->port;
  const sk_proof newest = newest_proof(check->device), own = own_proof(check->device);
  if (!sk_head_is_older(shown->head, newest.head)) return SK_OK;
  /* No grace without an outage. A message from a queue may have arrived before the newest head was issued. */
  const bool has_arrived_before = check->is_message && check->time < sk_min(newest.head.issued, check->now);
  if (shown->head.expires <= newest.head.issued && !has_arrived_before) return SK_HEAD_ROLLBACK;
  const bool is_clear = sk_equal(shown->root, newest.root) || shows_clear(port, &newest, shown) ||
                        (sk_equal(own.root, newest.root) && shows_clear(port, &own, shown));
  return is_clear ? SK_OK : SK_HEAD_ROLLBACK;
}

sk_status sk_check_fresh(const sk_check *check, const sk_proof *proof) {
  return check->time < proof->head.expires + check->grace ? SK_OK : SK_HEAD_STALE;
}

static sk_status check_dates(const sk_check *check, const sk_proof *proof) {
  SK_TRY(sk_check_fresh(check, proof));
  return check->now > 0 && proof->head.issued > sk_max(check->now, check->time) + SK_SKEW_SECONDS ? SK_HEAD_FUTURE
                                                                                                  : SK_OK;
}

sk_status sk_check_head(sk_check *check, const sk_proof *proof) {
  SK_TRY(check_dates(check, proof));
  if (!sk_is_listed(proof->word, proof->index)) SK_TRY(check_order(check, proof));
  SK_TRY(sk_check_head_signature(check, proof));
  return learn(check->device, proof);
}

/* ---- Handing over ---- */

sk_status sk_take_proof(sk_device *device, uint64_t now_ms, sk_bytes proof, uint64_t index) {
  /* A newer head only makes the device stricter, so it is welcome for as long as any policy could accept an older one.
   */
  const sk_policy lenient = {.grace_seconds = SK_DAY_SECONDS, .allows_unknown_time = true};
  sk_check check;
  sk_proof decoded;
  SK_TRY(sk_check_begin(&check, device, now_ms, &lenient));
  SK_TRY(sk_proof_decode(proof, index, &decoded));
  SK_TRY(sk_proof_check_word(device->port, &decoded));
  SK_TRY(check_dates(&check, &decoded));
  SK_TRY(sk_check_head_signature(&check, &decoded));
  return learn(device, &decoded);
}

static void put_proof(sk_writer *writer, sk_proof_parts proof) {
  sk_cbor_put_head(writer, CBOR_ARRAY, PROOF_ITEMS);
  sk_put(writer, proof.head);
  sk_put(writer, proof.branch);
}

void sk_put_own_proof(const sk_device *device, sk_writer *writer) {
  const sk_proof_parts own = device->state.kept.own;
  sk_cbor_put_head(writer, CBOR_BYTES, 1 + own.head.size + own.branch.size);
  put_proof(writer, own);
}

uint64_t sk_proof_expires(const sk_device *device) { return own_proof(device).head.expires; }

sk_status sk_get_proof(sk_device *device, uint8_t *out, size_t capacity, sk_bytes *proof, uint64_t *index) {
  *proof = SK_NONE;
  if (!sk_wants_neighbours(device)) return SK_BAD_CALL;
  const sk_proof own = own_proof(device), newest = newest_proof(device);
  const sk_proof *best = sk_head_is_older(own.head, newest.head) && newest.word.size > 0 ? &newest : &own;
  if (best->word.size == 0) return SK_PROOF_MISSING;
  sk_writer writer = {out, capacity, 0, false};
  put_proof(&writer, best->encoded);
  *proof = sk_written(&writer);
  *index = best->index;
  return writer.is_full ? SK_NO_ROOM : SK_OK;
}
