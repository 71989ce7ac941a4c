/* Keeps one key of the bucket equal to the bytes that its owner wants there. It uploads them when
 * they change, reads them back now and then, and uploads them again if they have vanished or differ.
 *
 * A request starts only inside backup_object_step, so an owner that must not write stops calling that.
 * Embedded in its owner and used only on the event loop. */
#ifndef FLOTILLA_COMMON_REMOTE_BACKUP_OBJECT_H
#define FLOTILLA_COMMON_REMOTE_BACKUP_OBJECT_H

#include "common/base/err.h"
#include "common/config/remote.h"
#include "common/remote/backup_progress.h"
#include "common/remote/bucket.h"

struct backup_object {
    /* The owner sets these, and zeroes the rest. */
    struct env *env;
    struct bucket *bucket;
    const struct config_remote *config;
    char key[BUCKET_KEY_SIZE];
    size_t bytes_max;
    void (*on_change)(struct backup_object *o); /* a request has ended */
    /* If it is set, the key is read until bytes are wanted, and this tells whether they are intact. */
    bool (*is_valid)(struct slice bytes);

    /* The owner may read these. */
    struct buf *wanted; /* NULL at first */
    struct buf *stored; /* what the bucket is known to have, or NULL */
    bool is_loaded;     /* that first read has ended; `stored` is NULL if it found nothing intact */
    struct err error;   /* of the latest request */

    /* private */
    struct bucket_request request;
    struct buf *sending;
    uint64_t retry_at_ms, check_at_ms;
    unsigned failures;
    uint64_t asked_serial, reading_serial, checked_serial;
    struct err fault;
    uint64_t fault_serial; /* the jobs up to this one have seen the fault */
    bool is_faulty;        /* it has not been repaired yet */
    bool is_unread;        /* the fault is a failed request, so the object may be intact */
};

void backup_object_close(struct backup_object *o);
void backup_object_set(struct backup_object *o, struct buf *take_bytes);
/* Call it about once a second, and after each change. */
void backup_object_step(struct backup_object *o);
/* Whether the bucket has the wanted bytes. */
bool backup_object_is_current(const struct backup_object *o);
void backup_object_check_soon(struct backup_object *o);
/* How often backups are read back. */
uint64_t backup_check_every_ms(const struct config_remote *config);

/* Has the object read back for the job with this serial number. Only a job that verifies fails for a
 * fault that has been repaired meanwhile. The texts are valid until the next request ends. */
struct backup_progress backup_object_report(struct backup_object *o, enum backup_job_kind kind,
                                            uint64_t serial);

#endif
