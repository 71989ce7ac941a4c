/* Which members a leader has heard within the election timeout, and what they said about their disks.
 * That decides whether the leader answers clients (P3) and whether it accepts writes (P9). */
#include "common/raft/replica_contacts.h"

#include "common/raft/replica_private.h"

/* In a follower's answers (peer.schema). libraft makes nothing of that field: it has no threshold (guard.c). */
enum { CAPACITY_LOW = 1, CAPACITY_DECLINES_LEADERSHIP = 2 };

/* Older leaders compare the field with CAPACITY_LOW, so the two values cannot be combined. */
unsigned short contact_capacity(const struct host *h)
{
    if (h->is_disk_low) return CAPACITY_LOW;
    return h->is_stopping || h->is_disk_hung ? CAPACITY_DECLINES_LEADERSHIP : 0;
}

/* Its place, or that of somebody who is no member any more. */
static struct contact *contact_of(struct replica *r, const struct configuration *c,
                                  uint64_t replica_id)
{
    struct contact *free_one = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct contact *at = &r->leadership->contacts[i];
        if (at->replica_id == replica_id) return at;
        if (free_one == NULL && configuration_find(c, at->replica_id) == NULL) free_one = at;
    }
    return free_one;
}

void contact_heard(struct replica *r, const struct raft_message *m, uint64_t said_ms)
{
    const struct configuration *c = replica_configuration(r);
    if (configuration_find(c, m->server_id) == NULL) return;
    *contact_of(r, c, m->server_id) = (struct contact){
        .replica_id = m->server_id,
        .at_ms = said_ms,
        .is_disk_low = m->append_entries_result.capacity == CAPACITY_LOW,
        .declines_leadership = m->append_entries_result.capacity == CAPACITY_DECLINES_LEADERSHIP,
    };
}

struct contact *replica_contact(const struct replica *r, uint64_t replica_id)
{
    for (size_t i = 0; r->leadership != NULL && i < MEMBERS_MAX; i++)
        if (r->leadership->contacts[i].replica_id == replica_id) return &r->leadership->contacts[i];
    return NULL;
}

static uint64_t last_heard_ms(const struct replica *r, const struct contact *contact)
{
    uint64_t pulse_ms = sleep_heard_ms(r, contact->replica_id);
    return pulse_ms > contact->at_ms ? pulse_ms : contact->at_ms;
}

/* NULL: it was not heard within the election timeout. */
static const struct contact *contact_if_heard(const struct replica *r, uint64_t replica_id)
{
    const struct contact *contact = replica_contact(r, replica_id);
    if (contact == NULL) return NULL;
    uint64_t silent_ms = env_now_ms(r->host->env) - last_heard_ms(r, contact);
    return silent_ms < r->host->options.election_timeout_ms ? contact : NULL;
}

bool replica_has_heard(const struct replica *r, uint64_t replica_id)
{
    return replica_id == r->key.replica_id || contact_if_heard(r, replica_id) != NULL;
}

bool replica_hears_of_room(const struct replica *r, uint64_t replica_id)
{
    if (replica_id == r->key.replica_id) return !r->host->is_disk_low;
    const struct contact *contact = contact_if_heard(r, replica_id);
    return contact != NULL && !contact->is_disk_low;
}

bool replica_member_declines(const struct replica *r, uint64_t replica_id)
{
    const struct contact *contact = contact_if_heard(r, replica_id);
    return contact != NULL && contact->declines_leadership;
}

static bool holds_for_majority(const struct replica *r,
                               bool (*holds)(const struct replica *r, uint64_t replica_id))
{
    const struct configuration *c = replica_configuration(r);
    size_t voters = 0, n = 0;
    for (size_t i = 0; i < c->n; i++) {
        if (c->members[i].role != MEMBER_VOTER) continue;
        voters++;
        n += holds(r, c->members[i].replica_id);
    }
    return n > voters / 2;
}

static uint64_t contact_expires_ms(const struct replica *r, uint64_t replica_id)
{
    if (replica_id == r->key.replica_id) return UINT64_MAX;
    const struct contact *contact = replica_contact(r, replica_id);
    return contact != NULL ? last_heard_ms(r, contact) + r->host->options.election_timeout_ms : 0;
}

uint64_t replica_majority_expires_ms(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    uint64_t latest_first[MEMBERS_MAX] = { 0 };
    size_t voters = 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        if (m->role != MEMBER_VOTER) continue;
        uint64_t ms = contact_expires_ms(r, m->replica_id);
        size_t at = voters++;
        for (; at > 0 && latest_first[at - 1] < ms; at--) latest_first[at] = latest_first[at - 1];
        latest_first[at] = ms;
    }
    return latest_first[voters / 2];
}

/* No other replica can have been elected while the only voter stalled. Its topic may have been
 * deleted, so a broker holds new requests until it knows (broker/agent/stall_hold.h). */
bool replica_may_answer(const struct replica *r)
{
    if (!r->serving || !replica_is_leader(r)) return false;
    if (host_is_stalled(r->host)) return guard_is_sole_voter(&r->guard);
    return holds_for_majority(r, replica_has_heard);
}

static bool is_not_known_as_low(const struct replica *r, uint64_t replica_id)
{
    return replica_hears_of_room(r, replica_id) || !replica_has_heard(r, replica_id);
}

bool replica_majority_may_have_room(const struct replica *r)
{
    return holds_for_majority(r, is_not_known_as_low);
}

bool replica_has_low_voter(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].role == MEMBER_VOTER && !is_not_known_as_low(r, c->members[i].replica_id))
            return true;
    return false;
}

/* A new leader serves before all have answered. */
static bool counts_as_room(const struct replica *r, uint64_t replica_id)
{
    if (replica_has_heard(r, replica_id)) return replica_hears_of_room(r, replica_id);
    return env_now_ms(r->host->env) - r->leads_since_ms < r->host->options.election_timeout_ms;
}

bool replica_needs_low_disks(const struct replica *r)
{
    if (r->spec.writes_little) return false;
    return !holds_for_majority(r, counts_as_room) && holds_for_majority(r, replica_has_heard);
}
