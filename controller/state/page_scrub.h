/* page_scrub -- reads the database's file from disk, slowly and again and again. SQLite reads a page once,
 * at the start, and keeps it: rot would show at the next start, when the other controllers may have some,
 * too. Until then there is a good copy in memory, and a damaged page is written anew from that.
 *
 * pace    all of it once in `every_ms`, 128 KiB at a time; the start has just read all of it
 * life    page_scrub_new -> page_scrub_stop -> page_scrub_free, before the store is closed
 * owner   struct controller; loop thread, like all of SQLite: so nothing is written during a step */
#ifndef FLOTILLA_CONTROLLER_STATE_PAGE_SCRUB_H
#define FLOTILLA_CONTROLLER_STATE_PAGE_SCRUB_H

#include "controller/state/store.h"

struct page_scrub;

/* Pages since the start, each as often as it was read. */
struct page_scrub_facts {
    uint64_t whole, mended;
    uint64_t damaged; /* and stayed so */
};

/* every_ms 0: it never reads. */
struct page_scrub *page_scrub_new(struct store *store, uint64_t every_ms);
void page_scrub_stop(struct page_scrub *p);
void page_scrub_free(struct page_scrub *p);
struct page_scrub_facts page_scrub_facts(const struct page_scrub *p);

#endif
