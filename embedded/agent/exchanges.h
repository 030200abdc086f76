/* Makes the library's requests. */
#ifndef EXCHANGES_H
#define EXCHANGES_H

#include "data_folder.h"

/* Runs the library until it has nothing to do before `*until_ms`. Reports what was due and has failed. */
int exchange_until_idle(data_folder *it, uint64_t *until_ms);

#endif
