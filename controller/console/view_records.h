/* The action record/read, which browses or searches a topic in steps. Its parameters:
 *
 *   topic, partition?            what to read
 *   topic_id?                    that of an earlier result; another topic of that name is refused
 *   from?, until?                as the options of flotilla consume
 *   cursor?                      instead of `from`: the `cursor` of an earlier result
 *   ranges?                      instead of all three: up to 250 `ranges` of an earlier result
 *   count?, newest?              how many records to return at most, and from which end
 *   filter?, ignore_case?        {"grep": TEXT, ...}, by record_condition_names
 *   key_format?, value_format?   see controller/decode/format.h
 *   aborted?                     also return the records of aborted transactions
 *   whole?                       return one record, and shorten it only beyond 16 MiB
 *
 * The result has `records`, oldest first, and the `ranges` that are still to be read. Its `cursor`
 * is where a later read, such as that of a live tail, finds only other records. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_VIEW_RECORDS_H
#define FLOTILLA_CONTROLLER_CONSOLE_VIEW_RECORDS_H

#include <jansson.h>
#include <stdbool.h>

bool view_records_is_search(const json_t *parameters);

#endif
