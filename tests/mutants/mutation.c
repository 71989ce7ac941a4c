/* Which mistake a program of the mutants build makes: FLOTILLA_MUTATION=SKIP_SYNC, or the number of it.
 * Without it, none.
 *
 * FLOTILLA_REACHED=file: byte n of it becomes 1 when the code is reached where mistake n would be made. A run
 * that comes nowhere near it is the same with the mistake as without. */
#include "tests/mutants/mutation.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mutated/mutation_list.h"

#define X(number, name, effect) const int MUTATION_##name = (number);
X(0, NONE, "")
MUTATION_LIST(X)
#undef X

enum { REACHED_BYTES = 4096 };

static unsigned char reached_by_nobody[REACHED_BYTES];

int mutation_in_force;
volatile unsigned char *mutation_reached = reached_by_nobody;

static int number_of(const char *chosen)
{
#define X(number, name, wrong)                                                                     \
    if (strcmp(chosen, #name) == 0 || atoi(chosen) == (number)) return number;
    MUTATION_LIST(X)
#undef X
    return MUTATION_NONE;
}

/* Shared, so that the children of a program tell, too. */
static void reached_open(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void *at = MAP_FAILED;
    if (fd >= 0 && ftruncate(fd, REACHED_BYTES) == 0)
        at = mmap(NULL, REACHED_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED) {
        perror(path);
        exit(1);
    }
    close(fd);
    mutation_reached = at;
}

__attribute__((constructor)) static void mutation_choose(void)
{
    const char *reached = getenv("FLOTILLA_REACHED");
    if (reached != NULL) reached_open(reached);
    unsetenv("FLOTILLA_REACHED");
    const char *chosen = getenv("FLOTILLA_MUTATION");
    if (chosen == NULL) return;
    mutation_in_force = number_of(chosen);
    if (mutation_in_force == MUTATION_NONE) {
        fprintf(stderr, "FLOTILLA_MUTATION=%s: not in tests/mutants/pairs\n", chosen);
        exit(1);
    }
    unsetenv("FLOTILLA_MUTATION"); /* it is no option of the programs, which would refuse it */
}
