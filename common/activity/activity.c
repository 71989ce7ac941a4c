#include "common/activity/activity.h"

enum { NAMES_MAX = 4 };

struct topic_key {
    struct uuid topic_id;
    uint64_t number; /* a client's serial, or a partition's index */
};

void activity_init(struct activity *a)
{
    *a = (struct activity){ 0 };
    recent_table_init(&a->clients, sizeof(struct activity_client), ACTIVITY_CLIENTS_MAX,
                      ACTIVITY_KEEP_MS);
    recent_table_init(&a->uses, sizeof(struct activity_use), ACTIVITY_USES_MAX, ACTIVITY_KEEP_MS);
    recent_table_init(&a->partitions, sizeof(struct activity_partition), ACTIVITY_PARTITIONS_MAX,
                      ACTIVITY_RATES_MS);
    recent_table_init(&a->groups, sizeof(struct activity_group), ACTIVITY_GROUPS_MAX,
                      ACTIVITY_KEEP_MS);
    recent_table_init(&a->errors, sizeof(struct activity_error), ACTIVITY_ERRORS_MAX,
                      ACTIVITY_ERRORS_KEEP_MS);
}

void activity_close(struct activity *a)
{
    recent_table_close(&a->clients);
    recent_table_close(&a->uses);
    recent_table_close(&a->partitions);
    recent_table_close(&a->groups);
    recent_table_close(&a->errors);
}

static size_t append_text(char *key, size_t position, const char *text, size_t bytes_max)
{
    size_t n = strnlen(text, bytes_max);
    memcpy(key + position, text, n);
    key[position + n] = '\0';
    return position + n + 1;
}

struct recent_ref activity_identify(struct activity *a, const struct activity_identity *identity,
                                    uint64_t now_ms)
{
    char key[sizeof identity->ip + PRINCIPAL_TEXT_SIZE + 2 * (size_t)(ACTIVITY_TEXT_MAX + 1)];
    memcpy(key, &identity->ip, sizeof identity->ip);
    size_t principal = sizeof identity->ip;
    size_t client_id = append_text(key, principal, identity->principal, PRINCIPAL_TEXT_SIZE - 1);
    size_t software = append_text(key, client_id, identity->client_id, ACTIVITY_TEXT_MAX);
    size_t end = append_text(key, software, identity->software, ACTIVITY_TEXT_MAX);
    struct recent_ref ref = recent_table_use(&a->clients, slice_of(key, end), now_ms);
    const char *stored = ref.row->key;
    ((struct activity_client *)ref.row)->identity =
        (struct activity_identity){ identity->ip, stored + principal, stored + client_id,
                                    stored + software };
    return ref;
}

/* A direct-mapped cache saves the keyed hash, which would cost more than all the counting. */
static inline void *find_row(struct recent_table *t, struct recent_row **cache,
                             struct topic_key key, uint64_t now_ms)
{
    uint64_t random_bits;
    memcpy(&random_bits, &key.topic_id, sizeof random_bits);
    struct recent_row **cached = &cache[(random_bits + key.number) % ACTIVITY_CACHE_ROWS];
    if (*cached != NULL && memcmp((*cached)->key, &key, sizeof key) == 0)
        recent_table_touch(t, *cached, now_ms);
    else
        *cached = recent_table_use(t, slice_of(&key, sizeof key), now_ms).row;
    return *cached;
}

static void add_load(struct activity_load *load, const struct activity_transfer *t, uint64_t now_ms)
{
    rate_meter_add(&load->bytes[t->direction], now_ms, t->size_bytes);
    if (t->direction != ACTIVITY_WRITE) return;
    rate_meter_add(&load->writes, now_ms, 1);
    if (t->duration_ms >= ACTIVITY_SLOW_WRITE_MS) rate_meter_add(&load->slow_writes, now_ms, 1);
}

static void sample_fetch(struct activity_sample *s, const struct activity_transfer *t,
                         uint64_t now_ms)
{
    if (s->count == 0 || now_ms - s->last_ms > ACTIVITY_REPEAT_GAP_MS)
        *s = (struct activity_sample){ t->partition, t->offset, .first_ms = now_ms };
    if (s->partition != t->partition || s->offset != t->offset) return;
    s->count++;
    s->last_ms = now_ms;
}

void activity_add_transfer(struct activity *a, struct activity_client *c,
                           const struct activity_transfer *t, uint64_t now_ms)
{
    struct activity_use *use =
        find_row(&a->uses, a->use_cache, (struct topic_key){ t->topic_id, c->row.serial }, now_ms);
    use->client = (struct recent_ref){ &c->row, c->row.serial };
    use->topic_id = t->topic_id;
    use->has_direction[t->direction] = true;
    if (t->size_bytes == 0) return;

    struct activity_partition *p =
        find_row(&a->partitions, a->partition_cache,
                 (struct topic_key){ t->topic_id, (uint64_t)t->partition }, now_ms);
    p->topic_id = t->topic_id;
    p->index = t->partition;
    rate_meter_add(&p->bytes[t->direction], now_ms, t->size_bytes);
    rate_meter_add(&use->bytes[t->direction], now_ms, t->size_bytes);
    add_load(&c->load, t, now_ms);
    add_load(&a->load, t, now_ms);
    if (t->has_offset) sample_fetch(&use->sample, t, now_ms);
    ASSERT(use->bytes[t->direction].total <= c->load.bytes[t->direction].total);
}

/* Finds or adds the client's row for these names, and points `stored` to their copies. */
static void *use_named_row(struct recent_table *t, struct recent_ref client,
                           const struct slice names[], size_t n, const char *stored[],
                           uint64_t now_ms)
{
    char key[sizeof client.serial + NAMES_MAX * (size_t)(ACTIVITY_NAME_MAX + 1)];
    size_t starts[NAMES_MAX], end = sizeof client.serial;
    ASSERT(n <= NAMES_MAX);
    memcpy(key, &client.serial, end);
    for (size_t i = 0; i < n; i++) {
        starts[i] = end;
        slice_to_text(names[i], key + end, ACTIVITY_NAME_MAX + 1);
        end += strlen(key + end) + 1;
    }
    struct recent_row *row = recent_table_use(t, slice_of(key, end), now_ms).row;
    for (size_t i = 0; i < n; i++) stored[i] = (const char *)row->key + starts[i];
    return row;
}

void activity_add_group(struct activity *a, struct recent_ref client, struct slice group,
                        uint64_t now_ms)
{
    const char *name;
    struct activity_group *g = use_named_row(&a->groups, client, &group, 1, &name, now_ms);
    g->client = client;
    g->group = name;
}

bool activity_is_connected_client(struct recent_ref client)
{
    const struct activity_client *c = recent_ref_get(client);
    return c != NULL && !c->is_http;
}

void activity_add_metadata(struct recent_ref client, struct activity_metadata m, uint64_t now_ms)
{
    struct activity_client *c = recent_ref_get(client);
    if (c == NULL) return;
    if (m.may_create_topics)
        c->matches_patterns_until_ms = 0;
    else if (m.wants_all_topics)
        c->matches_patterns_until_ms = now_ms + ACTIVITY_PATTERN_MS;
}

bool activity_matches_patterns(struct recent_ref client, uint64_t now_ms)
{
    const struct activity_client *c = recent_ref_get(client);
    return c != NULL && now_ms < c->matches_patterns_until_ms;
}

void activity_begin_errors(struct activity *a)
{
    a->failed_responses++;
    a->requests.errors++;
}

const struct activity_error *activity_add_error(struct activity *a, struct recent_ref client,
                                                const struct client_error *e, uint64_t now_ms)
{
    const struct slice names[NAMES_MAX] = { slice_of_text(e->request), slice_of_text(e->cause),
                                            e->topic, e->group };
    const char *stored[NAMES_MAX];
    struct activity_error *row =
        use_named_row(&a->errors, client, names, NAMES_MAX, stored, now_ms);
    if (row->last_response == a->failed_responses) return NULL;
    uint64_t gap_ms = e->is_handshake ? ACTIVITY_HANDSHAKE_GAP_MS : ACTIVITY_ERROR_GAP_MS;
    if (row->count == 0 || now_ms > row->series_last_ms + gap_ms) row->series_first_ms = now_ms;
    if (!e->is_handshake) gap_ms = ACTIVITY_RESTART_GAP_MS;
    if (row->count == 0 || now_ms > row->series_last_ms + gap_ms)
        row->slow_series_first_ms = now_ms;
    row->series_last_ms = now_ms;
    row->last_response = a->failed_responses;
    row->client = client;
    row->request = stored[0];
    row->cause = stored[1];
    row->topic = stored[2];
    row->group = stored[3];
    row->is_rejection = e->is_rejection;
    row->count++;
    slice_to_text(e->message, row->message, sizeof row->message);
    if (e->is_rejection && a->last_rejected_response != a->failed_responses) {
        a->last_rejected_response = a->failed_responses;
        a->requests.rejections++;
    }
    ASSERT(a->requests.rejections <= a->requests.errors && row->count <= a->failed_responses);
    return row;
}

bool activity_error_is_lasting(const struct activity_error *e)
{
    return e->series_last_ms >= e->series_first_ms + ACTIVITY_LASTING_MS ||
           e->series_last_ms >= e->slow_series_first_ms + ACTIVITY_SLOWLY_LASTING_MS;
}

void activity_add_write(struct activity *a, uint64_t duration_us)
{
    a->requests.writes++;
    a->requests.write_us += duration_us;
    if (duration_us > a->requests.slowest_write_us) a->requests.slowest_write_us = duration_us;
}

struct history_traffic activity_take_requests(struct activity *a)
{
    struct history_traffic taken = a->requests;
    a->requests = (struct history_traffic){ 0 };
    return taken;
}

double activity_byte_rate(const struct rate_meter bytes[ACTIVITY_DIRECTIONS], uint64_t now_ms)
{
    return rate_meter_per_second(&bytes[ACTIVITY_WRITE], now_ms) +
           rate_meter_per_second(&bytes[ACTIVITY_READ], now_ms);
}
