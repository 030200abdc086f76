/* Names the results. Those of verification are the codes of docs/protocol/verification.md. */
#include "encoding.h"

const char *sk_code(sk_status status) {
  static const char *const codes[] = {
      [SK_OK] = "ok",
      [SK_AGAIN] = "again",
      [SK_BAD_CALL] = "bad-call",
      [SK_NO_ROOM] = "no-room",
      [SK_STORAGE_FAILED] = "storage-failed",
      [SK_STATE_DAMAGED] = "state-damaged",
      [SK_KEY_FAILED] = "key-failed",
      [SK_PORT_FAILED] = "port-failed",
      [SK_NOT_JOINED] = "not-joined",
      [SK_TOKEN_DAMAGED] = "token-damaged",
      [SK_TOKEN_FOREIGN] = "token-foreign",
      [SK_WRONG_KEY] = "wrong-key",
      [SK_UNREACHABLE] = "unreachable",
      [SK_REFUSED] = "refused",
      [SK_NO_TIME] = "no-time",
      [SK_MALFORMED] = "malformed",
      [SK_WRONG_KIND] = "wrong-kind",
      [SK_WRONG_MESH] = "wrong-mesh",
      [SK_BAD_SIGNATURE] = "bad-signature",
      [SK_NOT_YET_VALID] = "not-yet-valid",
      [SK_EXPIRED] = "expired",
      [SK_GENERATION_OLD] = "generation-old",
      [SK_GENERATION_UNKNOWN] = "generation-unknown",
      [SK_ROOT_OLD] = "root-old",
      [SK_ROOT_FORGED] = "root-forged",
      [SK_ROOT_REPLAYED] = "root-replayed",
      [SK_WRONG_CERTIFICATE] = "wrong-certificate",
      [SK_NAME_NOT_ALLOWED] = "name-not-allowed",
      [SK_NOT_LISTED] = "not-listed",
      [SK_HEAD_STALE] = "head-stale",
      [SK_HEAD_FUTURE] = "head-future",
      [SK_HEAD_ROLLBACK] = "head-rollback",
      [SK_MESSAGE_STALE] = "message-stale",
  };
  return (size_t)status < SK_COUNT(codes) ? codes[status] : "unknown";
}
