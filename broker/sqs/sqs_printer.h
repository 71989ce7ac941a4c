/* Prints the JSON of a response. json_dumps decodes every character and tracks every container in a
 * hash table, which made it one of the largest costs of ReceiveMessage. Pure. */
#ifndef FLOTILLA_BROKER_SQS_SQS_PRINTER_H
#define FLOTILLA_BROKER_SQS_SQS_PRINTER_H

#include <jansson.h>

/* The same text as json_dumps with JSON_COMPACT, from malloc. Strings must be valid UTF-8. */
char *sqs_print(const json_t *value, size_t *size_bytes);

#endif
