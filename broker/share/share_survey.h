/* Reads from the log what share_counts.h cannot tell from the window: which of the offsets ahead of
 * the group hold no message, and when the oldest unfinished message was written. Transaction markers,
 * aborted records and the gaps that compaction leaves are such holes.
 *
 * It reads only when a client or a scrape asks for counts, and examines each offset once. Owned by
 * struct share_delivery and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_SURVEY_H
#define FLOTILLA_BROKER_SHARE_SHARE_SURVEY_H

#include "broker/share/share_reader.h"

struct share_delivery;

enum {
    /* A survey stays within so many messages of the window, which also bounds its holes. */
    SHARE_SURVEY_MESSAGES_MAX = 16384,
    /* How much one survey reads. The next one continues from there. */
    SHARE_SURVEY_REQUEST_BYTES = 16 << 20,
    SHARE_SURVEY_SCRAPE_BYTES = 64 << 10,
    /* A request that has waited so long for a survey responds with what is known. */
    SHARE_SURVEY_WAIT_MS = 2000,
};

struct share_survey {
    struct share_reader reader;
    struct share_hole {
        int64_t first_offset, end_offset;
    } *holes; /* ascending; all between the window's end and end_offset */
    size_t holes_n, holes_capacity;
    int64_t end_offset;
    bool is_read_committed; /* whether the holes include aborted records */
    uint64_t erased;        /* offsets behind the window that compaction had removed by then */
    int64_t bytes_left;
    int64_t dating_offset; /* of the message whose batch is being read, or -1 */
    /* The oldest message of the last survey, and its age then. */
    int64_t oldest_offset, oldest_timestamp_ms, oldest_age_ms;
    struct list watches;
};

void share_survey_init(struct share_delivery *d);
/* Calls the watches. */
void share_survey_close(struct share_delivery *d);

/* True: it is complete at return. Otherwise the callback of `watch`, unless that is NULL, runs once
 * when the survey or the delivery ends, and must only defer its work. Remove it with partition_unwatch. */
bool share_survey_start(struct share_delivery *d, int64_t bytes_max, struct partition_watch *watch);
bool share_survey_is_running(const struct share_delivery *d);

/* For share_counts.c and share_unattended.c. */
int64_t share_survey_unreached(const struct share_delivery *d);
/* The high watermark if the log has no unfinished message. */
int64_t share_survey_oldest_offset(const struct share_delivery *d);
/* The same without the messages that a worker holds in their first attempt. */
int64_t share_survey_oldest_waiting_offset(const struct share_delivery *d);
/* False while a survey has yet to tell whether such an offset holds a message. */
bool share_survey_knows(const struct share_delivery *d, int64_t offset);
int64_t share_survey_oldest_age_ms(const struct share_delivery *d);

#endif
