/* The port for Linux. */
#ifndef LINUX_PORT_H
#define LINUX_PORT_H

#include <stdio.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "swarmkeep.h"

/* ---- cryptography.c ---- */

/* Returns a port that lacks only `public_key`, `sign` and the slots. */
sk_port cryptography_port(void);

/* ---- p256.c ---- */

/* ECDSA with P-256, from mbed TLS. Keys are uncompressed points, and signatures are r and s. */

bool p256_expand(sk_bytes point, uint8_t key[SK_P256_KEY_SIZE]);
bool p256_verify(const uint8_t key[SK_P256_KEY_SIZE], const uint8_t digest[SK_DIGEST_SIZE],
                 const uint8_t signature[SK_SIGNATURE_SIZE]);

/* These fail unless the secret is from 1 to the group's order less 1. */
bool p256_public_key(const uint8_t secret[SK_SECRET_SIZE], uint8_t key[SK_P256_KEY_SIZE]);
bool p256_sign(const uint8_t secret[SK_SECRET_SIZE], const uint8_t digest[SK_DIGEST_SIZE],
               uint8_t signature[SK_SIGNATURE_SIZE]);

/* ---- keys.c ---- */

/* A private key in memory, and its encodings. */

typedef struct {
  uint8_t secret[SK_SECRET_SIZE];
  uint8_t public_key[SK_P256_KEY_SIZE];
  size_t public_size; /* SK_P256_KEY_SIZE or SK_ED25519_KEY_SIZE; 0 for no key */
} private_key;

#define KEY_DER_LIMIT 150

bool key_generate(private_key *key, size_t public_size);

/* Signs as sk_port.sign does. */
bool key_sign(const private_key *key, sk_bytes message, uint8_t signature[SK_SIGNATURE_SIZE]);

/* Reads the first unencrypted key in a text: PKCS#8 or SEC 1, in PEM. */
bool key_from_pem(private_key *key, const char *text);

/* Write PKCS#8 and SubjectPublicKeyInfo, byte for byte as OpenSSL does. */
sk_bytes key_private_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]);
sk_bytes key_public_der(const private_key *key, uint8_t out[KEY_DER_LIMIT]);

/* ---- folders.c ---- */

#define FOLDER_PRIVATE 0700
#define FOLDER_PUBLIC 0755

/* Returns -1 for a failure, and sets errno. */
int folder_open(const char *path);
/*
 * Like folder_open, but creates what is missing: the folder with `mode`, its parents, and the targets of links that
 * belong to this account or to root.
 */
int folder_create(const char *path, mode_t mode);

/* Returns whether a file belongs neither to this process's account nor to root. */
bool is_of_stranger(const struct stat *info);
/* Returns whether the path or its links lead through a stranger's folder in a place where everybody can write. */
bool folder_is_planted(const char *path);

/* ---- files.c ---- */

/*
 * Files that are replaced as a whole, so that a power cut leaves the old or the new content.
 * `folder` is an open folder or AT_FDCWD. A function that fails sets errno.
 */

/* The content of a line of PEM, and its length with the line feed. */
#define PEM_LINE_BYTES 48
#define PEM_LINE_LENGTH 65

typedef struct {
  const char *label; /* writes each part as a block of PEM; without a label, the parts are concatenated */
  const sk_bytes *parts;
  size_t count;
} file_content;

typedef struct {
  mode_t mode;
  uid_t user; /* -1 for the process's own */
  gid_t group;
} file_access;

#define FILE_PRIVATE ((file_access){0600, (uid_t) - 1, (gid_t) - 1})
#define FILE_PUBLIC ((file_access){0644, (uid_t) - 1, (gid_t) - 1})

/* Returns the number of bytes, which is less than `size` only at the end of the file, or -1. */
ssize_t file_fill(int file, uint8_t *out, size_t size);
bool file_write(int file, const uint8_t *block, size_t size);

/* Reads a file onto the heap, with a zero byte after it. "-" is the standard input. EFBIG means more than `limit`. */
bool file_read(int folder, const char *name, size_t limit, sk_bytes *content);
/* Does the same with an open file, which it closes. */
bool file_take(int file, size_t limit, sk_bytes *content);
/* Erases and frees bytes on the heap. */
void file_release(sk_bytes *content);

/* Returns whether `name` is a regular file with exactly this content. */
bool file_has(int folder, const char *name, file_content content);
/* Opens such a file for reading, or returns -1. ESTALE means another content. */
int file_open_if_equal(int folder, const char *name, file_content content);

/* Writes the next version of a file beside it. An owner that this process may not set is left out. */
bool file_stage(int folder, const char *name, file_content content, file_access access);
/* Puts that version in place. Symbolic links are replaced, not followed. */
bool file_commit(int folder, const char *name);
/* Removes that version, if it is there. */
void file_discard(int folder, const char *name);

/* Stages and commits a private file. */
bool file_replace(int folder, const char *name, file_content content);

/* ---- room.c ---- */

/* Return the bytes that are free. Those of a folder in memory are limited by the memory too. */
uint64_t room_in_memory(void);
uint64_t room_in_folder(int folder);

bool folder_is_in_memory(int folder);

/* ---- spool.c ---- */

/* A spool has its content in half of the free memory, or else in a file of at most a quarter of a free disk. */

#define SPOOL_FOLDERS 2
/* This much is always tried. */
#define SPOOL_SMALL_SIZE 262144

typedef struct {
  int folders[SPOOL_FOLDERS]; /* for the file; each may be -1 */
  size_t limit;
  int file; /* -1 at first */
  uint8_t *memory;
  size_t size, room;
} spool;

/* Both return false if there is no room. A size of 0 is unknown. */
bool spool_begin(spool *it, size_t size);
bool spool_append(spool *it, const uint8_t *bytes, size_t size);
/* Does both with the first block of PEM in a text, up to its first invalid line. A line has at most 125 characters. */
bool spool_decode_pem(spool *it, FILE *text);
/* Ends any spool. Returns its content as a mapping, or nothing. */
sk_bytes spool_end(spool *it);

/* Returns the content of an open file that only this account writes, or nothing. */
sk_bytes mapping_of_file(int file, size_t size);
void mapping_release(sk_bytes *mapping);

/* ---- store.c ---- */

/* One key in memory, and the two slots as the files state.0 and state.1 of a folder. */

/* The handle of `store.key`. */
#define STORE_KEY 1

typedef struct {
  sk_port port;
  int folder;
  private_key key; /* set by the caller */
  sk_bytes slots[2];
  /* Set by the caller. A slot that cannot be written then stays in memory, and the library takes it for stored. */
  bool may_stay_in_memory;
  bool never_writes; /* with the previous one, for a process that does not own the slots */
  bool is_unsaved[2];
  unsigned first_unsaved; /* the slot whose file is not in force */
  int write_error;        /* errno of the last failed write */
} store;

/* Reads the slots of an open folder. The store must not move afterwards. Sets errno if it fails. */
bool store_open(store *it, int folder);

/* Returns whether the files have all that is in memory. */
bool store_is_saved(const store *it);
/* Writes the slots that are only in memory. Returns store_is_saved. */
bool store_save(store *it);

/*
 * Copies the unsaved slots to private files in another folder, from which the next process recalls them. Removes the
 * copies of saved slots.
 */
bool store_copy_unsaved(const store *it, int other_folder);
/* Takes over those copies, if they belong to this account, and the slots' own files have not changed since. */
void store_recall_unsaved(store *it, int other_folder);

#endif
