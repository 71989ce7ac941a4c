/* driver -- runs a fuzz target without libFuzzer: every file of the corpus folders, then mutations
 * of them. So the corpus is a regression test in every build, under gcc too.
 *
 *   fuzz_x [-runs=N] [-seed=S] file-or-folder...
 *
 * A file TARGET.inputs holds what libFuzzer found, one input on each line: HASH BASE64.
 * N bounds the mutations, and those inputs: a slow target has hundreds.
 * The mutations follow from the seed alone: a run that fails is repeated by its command line. The
 * input at work is kept in ./fuzz-last-<program> only when the target crashes (a signal or a
 * sanitizer's exit), which is the moment one wants it. */
#include <dirent.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
/* Of a target whose inputs are no plain bytes. */
__attribute__((weak)) size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max,
                                                     unsigned seed);
#if defined(__SANITIZE_ADDRESS__)
void __asan_set_death_callback(void (*callback)(void));
const char *__asan_default_options(void);

/* As libFuzzer's -malloc_limit_mb in parts/30-fuzz: nothing is sized by a count that was read. */
const char *__asan_default_options(void)
{
    return "max_allocation_size_mb=100";
}
#endif

enum { INPUTS_MAX = 10000, INPUT_BYTES_MAX = 1 << 20, MUTATED_BYTES_MAX = 1 << 16 };

struct input {
    uint8_t *bytes;
    size_t size;
};

struct corpus {
    struct input inputs[INPUTS_MAX];
    bool is_found[INPUTS_MAX]; /* by libFuzzer */
    size_t n;
};

static struct corpus corpus;
static struct input at_work; /* for save_at_work, which a signal may call */
static char save_path[256];

/* ---- what is left behind by a crash ---------------------------------------------------------- */

static void save_at_work(void)
{
    int fd = open(save_path, O_CREAT | O_TRUNC | O_WRONLY, 0644);
    if (fd < 0) return;
    ssize_t n = write(fd, at_work.bytes, at_work.size);
    close(fd);
    fprintf(stderr, "fuzz: the input (%zd bytes) is in %s\n", n, save_path);
}

static void on_signal(int number)
{
    save_at_work();
    signal(number, SIG_DFL);
    raise(number);
}

static void run(struct input in)
{
    /* A copy of exactly this size, so that reading one byte beyond it is seen. */
    uint8_t *copy = malloc(in.size ? in.size : 1);
    if (!copy) abort();
    if (in.size) memcpy(copy, in.bytes, in.size);
    at_work = (struct input){ copy, in.size };
    LLVMFuzzerTestOneInput(copy, in.size);
    at_work = (struct input){ NULL, 0 };
    free(copy);
}

/* ---- the corpus ------------------------------------------------------------------------------ */

_Noreturn static void give_up(const char *path, const char *why)
{
    fprintf(stderr, "fuzz: %s: %s\n", path, why);
    exit(2);
}

static void add_input(const char *path, struct input take_in, bool is_found)
{
    if (corpus.n == INPUTS_MAX) give_up(path, "too many inputs");
    corpus.is_found[corpus.n] = is_found;
    corpus.inputs[corpus.n++] = take_in;
}

static void add_found_inputs(const char *path, FILE *f)
{
    char *line = NULL;
    for (size_t capacity = 0; getline(&line, &capacity, f) > 0;) {
        const char *text = line + strcspn(line, " ");
        text += strspn(text, " ");
        size_t length = strcspn(text, "\r\n"), padding = length - strcspn(text, "=\r\n");
        uint8_t *bytes = malloc(length + 1);
        if (!bytes) abort();
        int size = EVP_DecodeBlock(bytes, (const uint8_t *)text, (int)length);
        if (size < (int)padding) give_up(path, "a line is not HASH BASE64");
        add_input(path, (struct input){ bytes, (size_t)size - padding }, true);
    }
    free(line);
}

static void add_file(const char *path)
{
    FILE *f = fopen(path, "rb");
    if (!f) give_up(path, "cannot be read");
    const char *extension = strrchr(path, '.');
    if (extension != NULL && strcmp(extension, ".inputs") == 0) {
        add_found_inputs(path, f);
    } else {
        struct input in = { malloc(INPUT_BYTES_MAX), 0 };
        if (!in.bytes) abort();
        in.size = fread(in.bytes, 1, INPUT_BYTES_MAX, f);
        uint8_t *fit = realloc(in.bytes, in.size ? in.size : 1);
        in.bytes = fit ? fit : in.bytes;
        add_input(path, in, false);
    }
    fclose(f);
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name); /* no locale: the same order everywhere */
}

static void add(const char *path)
{
    struct dirent **names;
    int n = scandir(path, &names, NULL, by_name);
    if (n < 0) {
        add_file(path);
        return;
    }
    for (int i = 0; i < n; i++) {
        char file[4096];
        snprintf(file, sizeof file, "%s/%s", path, names[i]->d_name);
        if (names[i]->d_name[0] != '.') add_file(file);
        free(names[i]);
    }
    free(names);
}

/* ---- mutations ------------------------------------------------------------------------------- */

static uint64_t next(uint64_t *state)
{
    uint64_t z = (*state += 0x9e3779b97f4a7c15u); /* splitmix64 */
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static size_t below(uint64_t *state, size_t bound)
{
    return bound ? next(state) % bound : 0;
}

static void put_be(uint8_t *at, uint64_t value, size_t width)
{
    for (size_t i = 0; i < width; i++) at[i] = (uint8_t)(value >> (8 * (width - 1 - i)));
}

/* One change of the kinds that break decoders: counts and lengths at their borders, cuts, pieces of
 * another input. */
static void mutate(struct input *in, uint64_t *state)
{
    static const uint64_t borders[] = { 0,          1,          0x7f,      0x80,       0xff,
                                        0x7fff,     0x8000,     0xffff,    0x7fffffff, 0x80000000,
                                        0xffffffff, UINT64_MAX, INT64_MAX, 0xffffff };
    size_t at = below(state, in->size);
    switch (next(state) % 7) {
    case 0:
        if (in->size) in->bytes[at] ^= (uint8_t)(1u << (next(state) % 8));
        break;
    case 1:
        if (in->size) in->bytes[at] = (uint8_t)next(state);
        break;
    case 2: { /* a big-endian integer at a border */
        size_t width = (size_t)1 << (next(state) % 4);
        uint64_t value = borders[below(state, sizeof borders / sizeof borders[0])];
        if (at + width <= in->size) put_be(in->bytes + at, value, width);
        break;
    }
    case 3: in->size = at; break;
    case 4: { /* take bytes out */
        size_t n = below(state, in->size - at < 16 ? in->size - at + 1 : 16);
        memmove(in->bytes + at, in->bytes + at + n, in->size - at - n);
        in->size -= n;
        break;
    }
    case 5: { /* put bytes in */
        size_t n = 1 + below(state, 16);
        if (in->size + n > MUTATED_BYTES_MAX) break;
        memmove(in->bytes + at + n, in->bytes + at, in->size - at);
        for (size_t i = 0; i < n; i++) in->bytes[at + i] = (uint8_t)next(state);
        in->size += n;
        break;
    }
    case 6: { /* the rest of another input */
        const struct input *other = &corpus.inputs[below(state, corpus.n)];
        size_t from = below(state, other->size), n = other->size - from;
        if (n > MUTATED_BYTES_MAX - at) n = MUTATED_BYTES_MAX - at;
        if (n) memcpy(in->bytes + at, other->bytes + from, n);
        in->size = at + n;
        break;
    }
    }
}

static size_t run_corpus(uint64_t runs)
{
    size_t replayed = 0, found = 0;
    for (size_t i = 0; i < corpus.n; i++) {
        if (corpus.is_found[i] && runs != 0 && ++found > runs) continue;
        run(corpus.inputs[i]);
        replayed++;
    }
    return replayed;
}

static void run_mutations(uint64_t runs, uint64_t seed)
{
    uint8_t *scratch = malloc(MUTATED_BYTES_MAX);
    if (!scratch) abort();
    for (uint64_t i = 0; i < runs; i++) {
        uint64_t state = seed + i * 0x1000003;
        const struct input *from = &corpus.inputs[below(&state, corpus.n)];
        struct input in = { scratch,
                            from->size < MUTATED_BYTES_MAX ? from->size : MUTATED_BYTES_MAX };
        if (in.size) memcpy(scratch, from->bytes, in.size);
        if (LLVMFuzzerCustomMutator != NULL)
            in.size = LLVMFuzzerCustomMutator(scratch, in.size, MUTATED_BYTES_MAX,
                                              (unsigned)next(&state));
        else
            for (size_t n = 1 + below(&state, 4); n > 0; n--) mutate(&in, &state);
        run(in);
    }
    free(scratch);
}

int main(int argc, char **argv)
{
    uint64_t runs = 0, seed = 1;
    const char *name = strrchr(argv[0], '/');
    snprintf(save_path, sizeof save_path, "fuzz-last-%s", name ? name + 1 : argv[0]);
    for (int i = 1; i < argc; i++) {
        if (sscanf(argv[i], "-runs=%ju", &runs) == 1 || sscanf(argv[i], "-seed=%ju", &seed) == 1) {
            continue;
        }
        add(argv[i]);
    }
    if (corpus.n == 0) {
        fprintf(stderr, "fuzz: no corpus: %s [-runs=N] [-seed=S] file-or-folder...\n", argv[0]);
        return 2;
    }
    signal(SIGABRT, on_signal);
    signal(SIGALRM, on_signal); /* a target that hangs is stopped by ctest; alone, by this */
#if defined(__SANITIZE_ADDRESS__)
    __asan_set_death_callback(save_at_work);
#else
    signal(SIGSEGV, on_signal);
    signal(SIGBUS, on_signal);
    signal(SIGFPE, on_signal);
#endif
    alarm(300);
    size_t replayed = run_corpus(runs);
    run_mutations(runs, seed);
    printf("%zu of %zu inputs, %ju mutations, seed %ju\n", replayed, corpus.n, runs, seed);
    for (size_t i = 0; i < corpus.n; i++) free(corpus.inputs[i].bytes);
    return 0;
}
