#include "broker/staging/message_states.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

enum { WORD_SLOTS = 32 };

static enum message_state state_in(const uint8_t *bits, uint32_t slot)
{
    return (enum message_state)(bits[slot / 4] >> (slot % 4 * 2) & 3);
}

/* The position of the first page whose number is not lower. */
static size_t position_of(const struct message_states *m, uint64_t number)
{
    size_t low = 0, high = m->pages_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (m->pages[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct state_page *insert_page(struct message_states *m, size_t at, uint64_t number)
{
    struct state_page *pages = ARRAY_RESIZE(m->pages, m->pages_n + 1);
    uint8_t *bits = calloc(STATE_PAGE_BYTES, 1);
    ASSERT(bits != NULL);
    memmove(pages + at + 1, pages + at, (m->pages_n++ - at) * sizeof *pages);
    pages[at] = (struct state_page){ .number = number, .bits = bits };
    return &pages[at];
}

void message_states_close(struct message_states *m)
{
    for (size_t i = 0; i < m->pages_n; i++) free(m->pages[i].bits);
    free(m->pages);
}

enum message_state message_states_get(const struct message_states *m, uint64_t offset)
{
    size_t at = position_of(m, offset / STATE_PAGE_OFFSETS);
    if (at == m->pages_n || m->pages[at].number != offset / STATE_PAGE_OFFSETS)
        return MESSAGE_FINISHED;
    return state_in(m->pages[at].bits, offset % STATE_PAGE_OFFSETS);
}

void message_states_set(struct message_states *m, uint64_t offset, enum message_state state)
{
    uint64_t number = offset / STATE_PAGE_OFFSETS;
    uint32_t slot = offset % STATE_PAGE_OFFSETS;
    size_t at = position_of(m, number);
    bool has_page = at < m->pages_n && m->pages[at].number == number;
    if (!has_page && state == MESSAGE_FINISHED) return;
    struct state_page *page = has_page ? &m->pages[at] : insert_page(m, at, number);
    enum message_state before = state_in(page->bits, slot);
    page->bits[slot / 4] ^= (uint8_t)((before ^ state) << (slot % 4 * 2));
    if (before != MESSAGE_FINISHED) {
        m->counts[before]--;
        page->pending--;
    }
    if (state != MESSAGE_FINISHED) {
        m->counts[state]++;
        page->pending++;
    }
    if (page->pending > 0) return;
    free(page->bits);
    memmove(page, page + 1, (--m->pages_n - at) * sizeof *page);
}

uint64_t message_states_next_pending(const struct message_states *m, uint64_t from, uint64_t end)
{
    for (size_t i = position_of(m, from / STATE_PAGE_OFFSETS); i < m->pages_n; i++) {
        uint64_t base = m->pages[i].number * STATE_PAGE_OFFSETS;
        for (uint64_t at = from > base ? from : base; at < base + STATE_PAGE_OFFSETS; at++) {
            if (at >= end) return end;
            if (state_in(m->pages[i].bits, (uint32_t)(at - base)) != MESSAGE_FINISHED) return at;
        }
    }
    return end;
}

/* Of the slots [from, end) of a page. */
static uint32_t count_in(const struct state_page *page, uint32_t from, uint32_t end)
{
    if (end - from == STATE_PAGE_OFFSETS) return page->pending;
    uint32_t count = 0;
    while (from < end) {
        if (from % WORD_SLOTS != 0 || end - from < WORD_SLOTS) {
            count += state_in(page->bits, from++) != MESSAGE_FINISHED;
            continue;
        }
        uint64_t word;
        memcpy(&word, page->bits + from / 4, sizeof word);
        /* One bit for each pending slot, summed within nibbles, bytes and then the word. */
        word = (word | word >> 1) & UINT64_C(0x5555555555555555);
        word = (word + (word >> 2)) & UINT64_C(0x3333333333333333);
        word = (word + (word >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f);
        count += (uint32_t)(word * UINT64_C(0x0101010101010101) >> 56);
        from += WORD_SLOTS;
    }
    return count;
}

uint64_t message_states_count_pending(const struct message_states *m, uint64_t from, uint64_t end)
{
    uint64_t count = 0;
    for (size_t i = position_of(m, from / STATE_PAGE_OFFSETS); i < m->pages_n; i++) {
        uint64_t base = m->pages[i].number * STATE_PAGE_OFFSETS;
        if (base >= end || from >= end) break;
        uint64_t slots = end - base < STATE_PAGE_OFFSETS ? end - base : STATE_PAGE_OFFSETS;
        count += count_in(&m->pages[i], from > base ? (uint32_t)(from - base) : 0, (uint32_t)slots);
    }
    return count;
}

uint64_t message_states_first_pending(const struct message_states *m)
{
    return message_states_next_pending(m, 0, UINT64_MAX);
}

uint64_t message_states_first_half(const struct message_states *m)
{
    for (size_t i = 0; m->counts[MESSAGE_HALF] > 0 && i < m->pages_n; i++) {
        const uint8_t *bits = m->pages[i].bits;
        for (uint32_t slot = 0; slot < STATE_PAGE_OFFSETS; slot += WORD_SLOTS) {
            uint64_t word;
            memcpy(&word, bits + slot / 4, sizeof word);
            if ((word >> 1 & ~word & UINT64_C(0x5555555555555555)) == 0) continue;
            while (state_in(bits, slot) != MESSAGE_HALF) slot++;
            return m->pages[i].number * STATE_PAGE_OFFSETS + slot;
        }
    }
    return UINT64_MAX;
}

void message_states_drop_first_page(struct message_states *m)
{
    ASSERT(m->pages_n > 0);
    uint64_t offset = m->pages[0].number * STATE_PAGE_OFFSETS, end = offset + STATE_PAGE_OFFSETS;
    for (; offset < end; offset++) message_states_set(m, offset, MESSAGE_FINISHED);
}

bool message_states_load_page(struct message_states *m, uint64_t number, struct slice bits)
{
    if (bits.n != STATE_PAGE_BYTES || number > INT64_MAX / STATE_PAGE_OFFSETS ||
        position_of(m, number) != m->pages_n)
        return false;
    struct state_page *page = insert_page(m, m->pages_n, number);
    memcpy(page->bits, bits.at, bits.n);
    for (uint32_t slot = 0; slot < STATE_PAGE_OFFSETS; slot++) {
        enum message_state state = state_in(page->bits, slot);
        if (state == MESSAGE_FINISHED) continue;
        m->counts[state]++;
        page->pending++;
    }
    return page->pending > 0;
}
