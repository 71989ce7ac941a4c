/* What the dead leave behind is no leak. env_fatal leaves its program in the middle of a function:
 * what it had just allocated nobody can ever free. So, where AddressSanitizer runs, every allocation
 * made by a process is noted with its incarnation; when that one dies of itself, LeakSanitizer is
 * told to ignore what it still holds. Leaks of the living are reported as ever.
 *
 * The only statics of the simulator: the check comes at exit, when every struct sim is gone. The
 * table is mapped, not allocated: a hook that allocates would call itself. */
#include <sys/mman.h>

#include <stdlib.h>

#include "tests/sim/env/env_sim_private.h"

/* Of the sanitizers' run time; absent (NULL) in other builds. */
extern __attribute__((weak)) int
__sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void *, size_t),
                                          void (*on_free)(const volatile void *));
extern __attribute__((weak)) void __lsan_ignore_object(const void *at);

struct note {
    const volatile void *at; /* NULL: free; NOTE_GONE: was taken */
    const struct sim_env *env;
};

static struct {
    struct note *notes;
    size_t n, used, capacity; /* used: with those that are gone */
    const struct sim_env *now;
    bool is_installed;
} book;

#define NOTE_GONE ((const volatile void *)1)

static struct note *slots_new(size_t capacity)
{
    void *at = mmap(NULL, capacity * sizeof(struct note), PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT(at != MAP_FAILED);
    return at;
}

static size_t slot_first(const volatile void *at, size_t capacity)
{
    return ((uintptr_t)at >> 4) * UINT64_C(0x9e3779b97f4a7c15) >> 20 & (capacity - 1);
}

static void slot_take(struct note *notes, size_t capacity, struct note note)
{
    size_t k = slot_first(note.at, capacity);
    while (notes[k].at != NULL) k = (k + 1) & (capacity - 1);
    notes[k] = note;
}

static void book_grow(void)
{
    size_t capacity = book.n * 4 < 4096 ? 4096 : book.capacity;
    while (capacity < book.n * 4) capacity *= 2;
    struct note *notes = slots_new(capacity);
    for (size_t k = 0; k < book.capacity; k++)
        if (book.notes[k].at != NULL && book.notes[k].at != NOTE_GONE)
            slot_take(notes, capacity, book.notes[k]);
    if (book.notes != NULL) munmap(book.notes, book.capacity * sizeof *book.notes);
    book.notes = notes;
    book.capacity = capacity;
    book.used = book.n;
}

static void on_malloc(const volatile void *at, size_t n)
{
    (void)n;
    if (book.now == NULL || at == NULL) return;
    if (book.used * 2 >= book.capacity) book_grow();
    slot_take(book.notes, book.capacity, (struct note){ at, book.now });
    book.n++;
    book.used++;
}

static void on_free(const volatile void *at)
{
    if (book.n == 0 || at == NULL) return;
    for (size_t k = slot_first(at, book.capacity); book.notes[k].at != NULL;
         k = (k + 1) & (book.capacity - 1)) {
        if (book.notes[k].at != at) continue;
        book.notes[k].at = NOTE_GONE;
        book.n--;
        return;
    }
}

const struct sim_env *sim_grave_note(const struct sim_env *e)
{
    if (!book.is_installed && __sanitizer_install_malloc_and_free_hooks != NULL &&
        __lsan_ignore_object != NULL)
        __sanitizer_install_malloc_and_free_hooks(on_malloc, on_free);
    book.is_installed = true;
    const struct sim_env *before = book.now;
    book.now = __lsan_ignore_object != NULL ? e : NULL;
    return before;
}

void sim_grave_close(const struct sim_env *e, bool is_buried)
{
    for (size_t k = 0; book.n > 0 && k < book.capacity; k++) {
        struct note *note = &book.notes[k];
        if (note->at == NULL || note->at == NOTE_GONE || note->env != e) continue;
        if (is_buried) __lsan_ignore_object((const void *)note->at);
        note->at = NOTE_GONE;
        book.n--;
    }
}

/* ---- single objects ---- */

struct grave {
    struct grave *older;
    const void *at;
};
static struct grave *graveyard;

void sim_bury(const void *at)
{
    if (at == NULL) return;
    struct grave *g = sim_alloc(sizeof *g);
    g->older = graveyard;
    g->at = at;
    graveyard = g;
}
