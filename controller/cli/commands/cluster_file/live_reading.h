/* The state of one live_cluster_read, which its parts share. A function that returns an int returns
 * an enum cli_exit, and has printed the reason for a failure. */
#ifndef FLOTILLA_CLI_LIVE_READING_H
#define FLOTILLA_CLI_LIVE_READING_H

#include "controller/cli/commands/cluster_file/live_cluster.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "proto/gen/api_versions.h"

/* The resources in one DescribeConfigs request. */
enum { LIVE_BATCH_MAX = 200 };

typedef ARRAY_OF(struct slice) live_names;

struct live_reading {
    struct cli *cli;
    struct live_cluster *live;
    struct arena *arena;                 /* of live->set */
    const struct declarations *files;    /* NULL for an export */
    const struct declarations *previous; /* may be NULL */
    /* The patterns of an export, or those that the files own. */
    struct mirror_selection selection;
    bool has_selection;
    struct remote remote;
    struct api_versions_response apis;
    json_t *queue_groups; /* maps each declared queue to its share group */
};

int live_read_topics(struct live_reading *r);
/* After the topics. It completes the queues. */
int live_read_groups(struct live_reading *r);
/* After the topics. It gives them their replication. */
int live_read_activity(struct live_reading *r);
int live_read_cluster_settings(struct live_reading *r);
int live_read_access(struct live_reading *r);
int live_read_schemas(struct live_reading *r);

/* Declares the queue that a topic with a queue group is. */
void live_declare_queue(struct live_reading *r, const struct topic_settings *topic,
                        const struct topic_config *config);
/* The same queue's settings that no option of a queue expresses. */
void live_remark_queue(struct live_reading *r, const struct topic_settings *topic);

/* Why Flotilla would refuse a setting of another product, or NULL. `option` may be NULL. */
const char *live_topic_refusal(struct live_reading *r, const struct topic_option *option,
                               struct slice value);
const char *live_duration(struct live_reading *r, int64_t ms);

bool live_offers(const struct live_reading *r, int16_t api_key, int16_t version);
/* Sends q to a broker. The response is allocated in `a`. */
int live_ask(struct live_reading *r, struct broker_request *q, struct arena *a);
/* Whether the name matches r->selection. */
bool live_selects(const struct live_reading *r, struct slice name);
/* Orders the names, and drops repeats. */
void live_names_sort(live_names *names);

/* A copy, or NULL after a remark if a file cannot hold the text. */
const char *live_text(struct live_reading *r, enum declaration_kind kind, struct slice text);
struct declaration *live_declare(struct live_reading *r, enum declaration_kind kind,
                                 const char *name);
void live_put(struct live_reading *r, declared_values *values, const char *key, const char *text);
/* Adds a setting. `refusal` is NULL, or says why Flotilla would refuse it, which makes it a remark. */
void live_put_setting(struct live_reading *r, struct declaration *d, struct slice name,
                      struct slice value, const char *refusal);
/* `reasons` is one of live->unknown and live->conflicts. */
void live_note(json_t *reasons, struct slice name, const char *reason);
/* The refusal of an error response, in the arena. */
const char *live_explain(struct live_reading *r, int16_t error_code, struct slice message);

#endif
