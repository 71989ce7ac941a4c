/* The TLS options of the flotilla command, --certs and --ca. With either, all of its connections
 * use TLS. */
#ifndef FLOTILLA_CLI_CERTS_H
#define FLOTILLA_CLI_CERTS_H

#include "controller/cli/client/cli.h"

/* Loads the files before the first connection; later calls do nothing. Returns false after it has
 * reported an error. */
bool certs_open(struct cli *cli);
/* The same, and makes TLS available to common/kafka_client even without those options. */
bool certs_open_for_source(struct cli *cli);
/* After the last connection has closed. */
void certs_close(struct cli *cli);

#endif
