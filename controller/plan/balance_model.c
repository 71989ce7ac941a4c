#include "controller/plan/balance_model.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "controller/plan/crowd.h"

/* A step is a look at one partition or broker. The budget takes about a tenth of a second. */
enum { STEPS_MAX = 4000000, TOPIC_LOADS_MAX = 1 << 20 };

static void *zeroed(size_t n, size_t element_bytes)
{
    void *array = calloc(n + 1, element_bytes);
    ASSERT(array != NULL);
    return array;
}

struct model_topic_load *model_topic_load(const struct model *m, int partition, int broker)
{
    size_t slot = m->plan->partitions[partition].topic * m->plan->brokers_n + (size_t)broker;
    return &m->topic_loads[slot % m->topic_loads_n];
}

uint64_t model_size(const struct model *m, int partition)
{
    return m->plan->partitions[partition].size_bytes;
}

uint64_t model_traffic(const struct model *m, int partition, int broker,
                       enum balance_measure measure)
{
    bool weighs =
        measure == BALANCE_WRITTEN_LASTINGLY || m->placements[partition].brokers[0] == broker;
    return weighs ? m->plan->partitions[partition].traffic[measure] : 0;
}

static void count_traffic(struct model *m, int partition, int broker, int sign)
{
    for (enum balance_measure measure = 0; measure < BALANCE_MEASURES; measure++) {
        uint64_t traffic = model_traffic(m, partition, broker, measure);
        uint64_t change = sign > 0 ? traffic : -traffic;
        m->brokers[broker].load.traffic[measure] += change;
        if (m->plan->brokers[broker].role == BALANCE_OPEN) m->open_traffic[measure] += change;
    }
}

/* Adds the partition to the load of its brokers (+1), or takes it off (-1). */
static void count(struct model *m, int partition, int sign)
{
    const struct placement *p = &m->placements[partition];
    uint64_t size = model_size(m, partition);
    for (size_t i = 0; i < p->n; i++) {
        struct balance_load *load = &m->brokers[p->brokers[i]].load;
        struct model_topic_load *topic = model_topic_load(m, partition, p->brokers[i]);
        int leads = i == 0 ? sign : 0;
        load->replicas += (uint32_t)sign;
        load->leaders += (uint32_t)leads;
        load->bytes = sign > 0 ? load->bytes + size : load->bytes - size;
        topic->replicas += sign;
        topic->leaders += leads;
        count_traffic(m, partition, p->brokers[i], sign);
    }
}

static void list_on_broker(struct model_broker *b, int partition)
{
    ARRAY_GROW(b->partitions, b->partitions_capacity, b->partitions_n + 1);
    b->partitions[b->partitions_n++] = (uint32_t)partition;
}

/* ---- life ---- */

static int by_node_id(const void *key, const void *item)
{
    int32_t a = *(const int32_t *)key, b = ((const struct balance_broker *)item)->node_id;
    return (a > b) - (a < b);
}

static int index_of(const struct balance *plan, int32_t node_id)
{
    const struct balance_broker *b =
        bsearch(&node_id, plan->brokers, plan->brokers_n, sizeof *b, by_node_id);
    ASSERT(b != NULL);
    return (int)(b - plan->brokers);
}

/* A rack is named by its first broker. */
static int rack_of(const struct balance *plan, size_t broker)
{
    const char *rack = plan->brokers[broker].rack;
    for (size_t i = 0; i < broker && rack[0] != '\0'; i++)
        if (strcmp(plan->brokers[i].rack, rack) == 0) return (int)i;
    return (int)broker;
}

static size_t topic_slots(const struct balance *plan)
{
    size_t topics = 0;
    for (size_t i = 0; i < plan->partitions_n; i++)
        if (plan->partitions[i].topic >= topics) topics = plan->partitions[i].topic + 1;
    size_t slots = topics * plan->brokers_n + 1;
    return slots < TOPIC_LOADS_MAX ? slots : TOPIC_LOADS_MAX - 1;
}

void model_init(struct model *m, struct balance *plan)
{
    *m = (struct model){ .plan = plan,
                         .knows_capacities = true,
                         .topic_loads_n = topic_slots(plan) };
    m->brokers = zeroed(plan->brokers_n, sizeof *m->brokers);
    m->open = zeroed(plan->brokers_n, sizeof *m->open);
    m->placements = zeroed(plan->partitions_n, sizeof *m->placements);
    m->topic_loads = zeroed(m->topic_loads_n, sizeof *m->topic_loads);
    for (size_t i = 0; i < plan->brokers_n; i++) {
        m->brokers[i].rack = rack_of(plan, i);
        m->brokers[i].room_bytes = plan->brokers[i].room_bytes;
        if (plan->brokers[i].role != BALANCE_OPEN) continue;
        m->open[m->open_n++] = (int)i;
        if (plan->brokers[i].capacity_bytes == 0) m->knows_capacities = false;
    }
    for (size_t i = 0; i < plan->partitions_n; i++) {
        struct balance_partition *p = &plan->partitions[i];
        p->reason = BALANCE_UNCHANGED;
        p->awaited = NULL;
        m->placements[i].n = p->from.n;
        for (size_t j = 0; j < p->from.n; j++) {
            int broker = index_of(plan, p->from.brokers[j]);
            m->placements[i].brokers[j] = broker;
            list_on_broker(&m->brokers[broker], (int)i);
        }
        count(m, (int)i, +1);
    }
    for (size_t i = 0; i < plan->brokers_n; i++) plan->brokers[i].before = m->brokers[i].load;
}

void model_finish(struct model *m)
{
    struct balance *plan = m->plan;
    for (size_t i = 0; i < plan->partitions_n; i++) {
        struct balance_partition *p = &plan->partitions[i];
        p->to = (struct placement){ .n = m->placements[i].n };
        for (size_t j = 0; j < p->to.n; j++)
            p->to.brokers[j] = plan->brokers[m->placements[i].brokers[j]].node_id;
        if (p->to.n == p->from.n && p->to.brokers[0] == p->from.brokers[0] &&
            balance_copies(p) == 0) {
            p->to = p->from;
            p->reason = BALANCE_UNCHANGED;
        }
    }
    for (size_t i = 0; i < plan->brokers_n; i++) {
        plan->brokers[i].after = m->brokers[i].load;
        free(m->brokers[i].partitions);
    }
    free(m->topic_loads);
    free(m->placements);
    free(m->open);
    free(m->brokers);
}

/* ---- questions ---- */

bool model_has_budget(const struct model *m)
{
    return m->steps < STEPS_MAX;
}

int model_next_partition(struct model *m, int broker)
{
    struct model_broker *b = &m->brokers[broker];
    if (b->cursor >= b->partitions_n) b->cursor = 0;
    int partition = (int)b->partitions[b->cursor++];
    m->steps++;
    return placement_has(&m->placements[partition], broker) ? partition : MODEL_NONE;
}

int model_crowd(const struct model *m, int partition, int broker, int except)
{
    const struct placement *p = &m->placements[partition];
    int crowd = 0;
    int32_t machine = m->plan->brokers[broker].machine;
    for (size_t i = 0; i < p->n; i++) {
        int other = p->brokers[i];
        if (other == except) continue;
        if (m->brokers[other].rack == m->brokers[broker].rack) crowd += PLACEMENT_CROWD_RACK;
        if (machine != 0 && m->plan->brokers[other].machine == machine)
            crowd += PLACEMENT_CROWD_MACHINE;
    }
    size_t requested = m->plan->partitions[partition].replication;
    return crowd_with_exposure(crowd, (int)(requested > 0 ? requested : p->n));
}

bool model_can_add(const struct model *m, int partition, int broker)
{
    return m->plan->brokers[broker].role == BALANCE_OPEN &&
           model_size(m, partition) < m->brokers[broker].room_bytes &&
           !placement_has(&m->placements[partition], broker);
}

bool model_can_move(const struct model *m, int partition, int from, int to)
{
    return model_can_add(m, partition, to) &&
           model_crowd(m, partition, to, from) <= model_crowd(m, partition, from, from);
}

/* ---- changes ---- */

static size_t position_of(const struct placement *p, int broker)
{
    size_t at = 0;
    while (at < p->n && p->brokers[at] != broker) at++;
    return at;
}

static void note_reason(struct model *m, int partition, enum balance_reason reason)
{
    struct balance_partition *p = &m->plan->partitions[partition];
    if (p->reason == BALANCE_UNCHANGED) p->reason = reason;
}

/* A broker gains no room from a replica that it gives away: the files stay until the move is done. */
void model_move(struct model *m, int partition, int from, int to, enum balance_reason reason)
{
    struct placement *p = &m->placements[partition];
    size_t at = position_of(p, from);
    ASSERT((at == p->n) == (from == MODEL_NONE) && at < LIMIT_REPLICATION);
    count(m, partition, -1);
    if (to == MODEL_NONE) {
        for (p->n--; at < p->n; at++) p->brokers[at] = p->brokers[at + 1];
    } else {
        ASSERT(model_can_add(m, partition, to));
        p->n += at == p->n;
        p->brokers[at] = to;
        m->brokers[to].room_bytes -= model_size(m, partition);
        list_on_broker(&m->brokers[to], partition);
    }
    count(m, partition, +1);
    note_reason(m, partition, reason);
}

void model_prefer(struct model *m, int partition, int broker, enum balance_reason reason)
{
    struct placement *p = &m->placements[partition];
    size_t at = position_of(p, broker);
    ASSERT(at < p->n);
    count(m, partition, -1);
    p->brokers[at] = p->brokers[0];
    p->brokers[0] = broker;
    count(m, partition, +1);
    note_reason(m, partition, reason);
}

/* Insertion sort, because one move leaves the order almost as it was. */
void model_sort_open(struct model *m, double (*key)(const struct model *m, int broker))
{
    for (size_t i = 1; i < m->open_n; i++) {
        int broker = m->open[i];
        size_t at = i;
        for (; at > 0 && key(m, m->open[at - 1]) > key(m, broker); at--)
            m->open[at] = m->open[at - 1];
        m->open[at] = broker;
        m->steps += 1 + i - at;
    }
}
