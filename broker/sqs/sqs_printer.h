/* Prints a response as JSON, or as the XML of the Query protocol. json_dumps decodes every character and
 * tracks every container in a hash table, which made it one of the largest costs of ReceiveMessage. Pure. */
#ifndef FLOTILLA_BROKER_SQS_SQS_PRINTER_H
#define FLOTILLA_BROKER_SQS_SQS_PRINTER_H

#include <jansson.h>

/* The same text as json_dumps with JSON_COMPACT, from malloc. Strings must be valid UTF-8. */
char *sqs_print(const json_t *value, size_t *size_bytes);
/* The document `root` with the members of `object`, from malloc. It is well-formed for any strings.
 * `operation` is part of the name of a batch's entries. */
char *sqs_print_xml(const char *root, const char *operation, const json_t *object,
                    size_t *size_bytes);
/* The same for SNS. */
char *sns_print_xml(const char *root, const json_t *object, size_t *size_bytes);

#endif
