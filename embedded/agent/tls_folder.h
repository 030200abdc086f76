/* The files for TLS software, as `swarmkeep device run` writes them (docs/protocol/agent.md, section 7). */
#ifndef TLS_FOLDER_H
#define TLS_FOLDER_H

#include "data_folder.h"

/* A set of files has one bit for each. */
typedef unsigned tls_files;

typedef struct {
  char text[32];
} tls_file_names;

/* Creates the folder, so that a wrong path fails at the start. Warns of a list that --no-crl would leave to expire. */
int tls_folder_prepare(const options *given);

/* Replaces the files that differ from the stored identity and list, and adds them to `changed`. */
int tls_folder_write(const data_folder *it, tls_files *changed);

/* Returns whether a file was deleted that the device could write. */
bool tls_folder_lacks_files(const data_folder *it);

/* Returns the names, separated by spaces. */
tls_file_names tls_folder_names(tls_files files);

#endif
