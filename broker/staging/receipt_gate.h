/* Keeps a copy of a staging partition from finishing a message whose delivery this cluster lacks.
 * Partitions are copied independently, so a receipt can arrive before the records that it stands for.
 *
 * Owned by the staging partition's leader and used only on the event loop. */
#ifndef FLOTILLA_BROKER_STAGING_RECEIPT_GATE_H
#define FLOTILLA_BROKER_STAGING_RECEIPT_GATE_H

#include "broker/staging/staging.h"

struct receipt_gate;

/* Makes this broker answer the calls of all gates. */
void receipt_gate_serve(struct leader_channel *channel);

/* `opts` must outlive the gate. */
struct receipt_gate *receipt_gate_new(const struct staging_opts *opts, struct partition *p);
void receipt_gate_free(struct receipt_gate *g);
/* partition_import_check for a receipt. Nothing calls back, so the importer asks again. */
enum import_verdict receipt_gate_check(struct receipt_gate *g, const struct record_batch *b,
                                       uint64_t read_ms);

#endif
