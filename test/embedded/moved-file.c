/* For LD_PRELOAD: moves the file MOVE_FROM to MOVE_TO in the middle of a program's first write. */
#include <stdio.h>
#include <stdlib.h>

int fsync(int file) {
  (void)file;
  (void)rename(getenv("MOVE_FROM"), getenv("MOVE_TO"));
  return 0;
}
