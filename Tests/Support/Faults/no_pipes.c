// Preloaded into a program, this makes `pipe` fail as if no descriptor were left.
#include <errno.h>
#include <unistd.h>

int pipe(int ends[2]) {
  (void)ends;
  errno = EMFILE;
  return -1;
}
