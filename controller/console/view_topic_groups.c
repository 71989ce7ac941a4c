/* Finds the groups that read a topic: those with an offset in it, and those with a member that is
 * assigned one of its partitions. Kafka has no request for that, so each coordinator is asked about
 * all of its groups, a batch at a time. Groups that the user may not describe are left out. */
#include "common/base/assert.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/views/streams_view.h"
#include "controller/console/views.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum { BATCH_GROUPS = 200, REQUEST_MS = 8000 };

static const struct exchange offset_fetch = EXCHANGE(API_OFFSET_FETCH, 8);
static const struct exchange describe_classic = EXCHANGE(API_DESCRIBE_GROUPS, 5);
static const struct exchange describe_consumer = EXCHANGE(API_CONSUMER_GROUP_DESCRIBE, 0);
static const struct exchange describe_streams = EXCHANGE(API_STREAMS_GROUP_DESCRIBE, 1);
static const struct exchange describe_share_offsets = EXCHANGE(API_DESCRIBE_SHARE_GROUP_OFFSETS, 0);

struct search {
    struct cli *cli;
    struct brokers *brokers;
    struct slice topic;
    int32_t coordinator;
    json_t *rows;
    json_t *found;    /* its keys are the ids of the groups that read the topic */
    bool is_complete; /* false once a coordinator has failed to answer for a group */
};

static bool ask(struct search *s, const struct exchange *x, const void *request, void *response)
{
    struct err err;
    enum status status = brokers_ask(s->brokers, s->coordinator, x, request, REQUEST_MS,
                                     &s->cli->arena, response, &err);
    s->is_complete &= status == STATUS_OK;
    return status == STATUS_OK;
}

static bool is_described(struct search *s, int16_t code)
{
    s->is_complete &= code == 0 || code == KAFKA_GROUP_ID_NOT_FOUND ||
                      code == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                      code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return code == 0;
}

static void note_topic(struct search *s, struct slice group, struct slice topic)
{
    if (slice_equal(topic, s->topic))
        json_object_setn_new_nocheck(s->found, (const char *)group.at, group.n, json_true());
}

static void note_assignments(struct search *s, struct slice group, const struct group_facts *facts)
{
    for (uint32_t i = 0; i < facts->members_n; i++)
        for (uint32_t j = 0; j < facts->members[i].reads.n; j++)
            note_topic(s, group, facts->members[i].reads.at[j].name);
}

static void search_committed_offsets(struct search *s, struct string_array ids)
{
    struct offset_fetch_response r;
    if (!ask(s, &offset_fetch,
             groups_offsets_request(offset_fetch.version, ids, NULL, &s->cli->arena), &r))
        return;
    for (uint32_t i = 0; i < r.groups.n; i++) {
        if (!is_described(s, r.groups.at[i].error_code)) continue;
        for (uint32_t j = 0; j < r.groups.at[i].topics.n; j++)
            note_topic(s, r.groups.at[i].group_id, r.groups.at[i].topics.at[j].name);
    }
}

static void search_classic_groups(struct search *s, struct string_array ids)
{
    struct describe_groups_response r;
    struct group_facts facts;
    search_committed_offsets(s, ids);
    if (!ask(s, &describe_classic, &(struct describe_groups_request){ .groups = ids }, &r)) return;
    for (uint32_t i = 0; i < r.groups.n; i++)
        if (is_described(s, r.groups.at[i].error_code) &&
            group_facts_of_classic(&r.groups.at[i], &s->cli->arena, &facts))
            note_assignments(s, r.groups.at[i].group_id, &facts);
}

static void search_consumer_groups(struct search *s, struct string_array ids)
{
    struct consumer_group_describe_request q = { .group_ids = ids };
    struct consumer_group_describe_response r;
    struct group_facts facts;
    search_committed_offsets(s, ids);
    if (!ask(s, &describe_consumer, &q, &r)) return;
    for (uint32_t i = 0; i < r.groups.n; i++)
        if (is_described(s, r.groups.at[i].error_code) &&
            group_facts_of_modern(&r.groups.at[i], &s->cli->arena, &facts))
            note_assignments(s, r.groups.at[i].group_id, &facts);
}

static void search_streams_groups(struct search *s, struct string_array ids)
{
    struct streams_group_describe_request q = { .group_ids = ids };
    struct streams_group_describe_response r;
    struct group_facts facts;
    search_committed_offsets(s, ids);
    if (!ask(s, &describe_streams, &q, &r)) return;
    for (uint32_t i = 0; i < r.groups.n; i++)
        if (is_described(s, r.groups.at[i].error_code) &&
            group_facts_of_streams(&r.groups.at[i], &s->cli->arena, &facts))
            note_assignments(s, r.groups.at[i].group_id, &facts);
}

static void search_share_groups(struct search *s, struct string_array ids)
{
    struct describe_share_group_offsets_group groups[BATCH_GROUPS];
    struct describe_share_group_offsets_request q = { .groups = { .at = groups, .n = ids.n } };
    struct describe_share_group_offsets_response r;
    for (uint32_t i = 0; i < ids.n; i++)
        groups[i] = (struct describe_share_group_offsets_group){ .group_id = ids.at[i],
                                                                 .topics.is_null = true };
    if (!ask(s, &describe_share_offsets, &q, &r)) return;
    for (uint32_t i = 0; i < r.groups.n; i++) {
        if (!is_described(s, r.groups.at[i].error_code)) continue;
        for (uint32_t j = 0; j < r.groups.at[i].topics.n; j++)
            note_topic(s, r.groups.at[i].group_id, r.groups.at[i].topics.at[j].name);
    }
}

static const struct group_type {
    const char *name;
    void (*search)(struct search *s, struct string_array ids);
} group_types[] = {
    { "classic", search_classic_groups },
    { "consumer", search_consumer_groups },
    { "share", search_share_groups },
    { "streams", search_streams_groups },
};

static void search_type(struct search *s, const struct list_groups_group_array *groups,
                        const struct group_type *type)
{
    struct slice ids[BATCH_GROUPS];
    for (uint32_t next = 0; next < groups->n;) {
        struct string_array batch = { .at = ids };
        for (; next < groups->n && batch.n < BATCH_GROUPS; next++)
            if (slice_equal_text(groups->at[next].group_type, type->name))
                ids[batch.n++] = groups->at[next].group_id;
        if (batch.n == 0) break;
        struct arena outer = scratch_begin(s->cli);
        type->search(s, batch);
        scratch_end(s->cli, outer);
    }
}

static void search_coordinator(void *arg, int32_t coordinator,
                               const struct list_groups_group_array *groups)
{
    struct search *s = arg;
    s->coordinator = coordinator;
    json_object_clear(s->found);
    for (size_t i = 0; i < sizeof group_types / sizeof *group_types; i++)
        search_type(s, groups, &group_types[i]);
    for (uint32_t i = 0; i < groups->n; i++) {
        const struct list_groups_group *g = &groups->at[i];
        if (json_object_getn(s->found, (const char *)g->group_id.at, g->group_id.n) != NULL)
            json_array_append_new(s->rows,
                                  json_pack("{s:o, s:o, s:o}", "group", show_text(g->group_id),
                                            "state", show_text(g->group_state), "type",
                                            show_text(g->group_type)));
    }
}

int view_topic_groups(struct cli *cli, const json_t *parameters)
{
    enum cli_exit exit;
    struct group_listing listing = { .request_ms = REQUEST_MS, .visit = search_coordinator };
    const char *topic = view_topic(cli, parameters);
    if (topic == NULL) return CLI_USAGE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed =
        brokers_all(b, loop_now_ms(&cli->loop) + cli->timeout_ms, &cli->arena, &listing.brokers);
    if (failed != CLI_DONE) return failed;
    struct search s = {
        .cli = cli,
        .brokers = b,
        .topic = slice_of_text(topic),
        .found = json_object(),
        .rows = json_array(),
        .is_complete = true,
    };
    listing.arg = &s;
    if (!groups_each(cli, b, &listing, NULL)) s.is_complete = false;
    json_decref(s.found);
    return view_print(cli, json_pack("{s:o, s:b}", "groups", s.rows, "is_complete", s.is_complete));
}
