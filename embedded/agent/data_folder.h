/*
 * The device in its data folder:
 *
 *     key.pem            the private key, PKCS#8, unencrypted; written once
 *     state.0, state.1   the library's slots
 *     crl.der            the newest revocation list
 */
#ifndef DATA_FOLDER_H
#define DATA_FOLDER_H

#include "options.h"
#include "store.h"

#define KEY_NAME "key.pem"
#define LIST_NAME "crl.der"

typedef struct {
  const options *given;
  store store;
  sk_device *device;
  sk_bytes list; /* verified, on the heap; may be empty */
  uint64_t work[SK_WORK_SIZE / sizeof(uint64_t)];
} data_folder;

/*
 * Opens the process's one data folder. `key` and `join` create it, and all commands but `status` lock it until the
 * process ends. `run` and `status` need a device that has stored a token.
 */
int data_folder_open(data_folder **opened, const options *given);

/* Creates or imports the key, if the folder has none. */
int data_folder_provide_key(data_folder *it);

/* Takes over a list that the library has accepted, and writes it if it is new. A failed write is only a warning. */
void data_folder_keep_list(data_folder *it, sk_bytes *list);

/* Returns the device's identity, which is empty before a token is stored. */
sk_identity data_folder_identity(const data_folder *it);

#endif
