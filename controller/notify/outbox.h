/* What one receiver has been told, and what it must be told next. There is no queue: the next
 * message is a difference between the alerts and the deliveries.
 *
 * Owned by the alerter. It has no effects, and its times are monotonic. */
#ifndef FLOTILLA_NOTIFY_OUTBOX_H
#define FLOTILLA_NOTIFY_OUTBOX_H

#include "controller/notify/alerts.h"
#include "controller/notify/formats.h"

enum {
    OUTBOX_UPDATE_MS = 15 * MINUTE_MS, /* at least, before further problems are announced */
    OUTBOX_REMINDER_MS = 12 * 60 * MINUTE_MS,
    OUTBOX_PAUSE_MS_MIN = 10000,
    OUTBOX_PAUSE_MS_MAX = 5 * MINUTE_MS,
};

/* In the order in which those of one urgency are sent. */
enum notice_kind {
    NOTICE_OPEN,
    NOTICE_CLOSE,
    NOTICE_REFRESH, /* repeats an open alert for a receiver that may forget it */
    NOTICE_NONE,
};

struct notice {
    enum notice_kind kind;
    enum problem_code code;
    int64_t swept_ms; /* of the sweep that it describes */
};

struct delivery {
    bool is_open;
    int64_t opened_ms, refreshed_ms; /* the sweeps that the last such notices described */
    uint32_t failures;               /* since the code's last delivery */
};

struct outbox {
    const struct receiver *receiver;
    struct delivery of[PROBLEM_CODES];
    int64_t failed_ms, pause_ms; /* the pause is 0 after a delivery */
    bool is_failing;             /* some code has failures */
    int64_t failing_since_ms;
};

struct notice outbox_next(struct outbox *o, const struct alerts *alerts, int64_t now_ms);
void outbox_note_delivery(struct outbox *o, struct notice n);
/* Makes the reminders of all open alerts due, for a receiver that has a new address. */
void outbox_remind(struct outbox *o);
void outbox_note_failure(struct outbox *o, struct notice n, int64_t now_ms);

#endif
