/* fixture -- a store on a simulated disk, and commands that read as sentences. */
#ifndef FLOTILLA_TESTS_UNIT_CONTROLLER_STATE_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_CONTROLLER_STATE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "controller/state/apply.h"
#include "controller/state/query.h"
#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"
#include "tests/sim/env/env_sim.h"

#define FIXTURE_PATH "data/metadata/metadata.db"

struct fixture {
    struct sim_single sim;
    struct store *store;
    struct arena arena; /* of commands and queries of one test */
    uint64_t index;     /* of the last command */
    uint32_t term;
    struct apply_result result;
};

static inline void fixture_open_store(struct fixture *f)
{
    struct err err = { "" };
    enum status status = store_open(f->sim.env, FIXTURE_PATH, &f->store, &err);
    if (status != STATUS_OK) fail_msg("store_open: %s: %s", status_name(status), err.text);
    f->index = store_facts(f->store)->applied_index;
}

static inline void fixture_init_seeded(struct fixture *f, uint64_t seed)
{
    memset(f, 0, sizeof *f);
    f->sim = sim_single_new(seed, NULL, NULL);
    f->term = 1;
    arena_init(&f->arena, MIB(64));
    assert_int_equal(env_path_make_folder(f->sim.env, "data"), STATUS_OK);
    assert_int_equal(env_path_make_folder(f->sim.env, "data/metadata"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(f->sim.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(f->sim.env, ""), STATUS_OK);
    fixture_open_store(f);
}

static inline void fixture_init(struct fixture *f)
{
    fixture_init_seeded(f, 1);
}

static inline void fixture_close(struct fixture *f)
{
    store_close(f->store);
    arena_close(&f->arena);
    sim_single_free(&f->sim);
}

/* ---- commands ---- */

static inline struct slice encode_command(struct arena *a, const struct metadata_command *c)
{
    struct metadata_entry entry = { .command = *c };
    struct writer w;
    writer_init(&w, NULL);
    metadata_entry_encode(&w, 1, &entry);
    struct buf *buf = writer_finish_buf(&w);
    assert_non_null(buf);
    struct slice copy = arena_slice(a, buf_slice(buf));
    buf_unref(buf);
    writer_close(&w);
    return copy;
}

static inline struct metadata_command command_of(enum metadata_command_kind kind)
{
    struct metadata_command c;
    memset(&c, 0, sizeof c);
    c.kind = kind;
    return c;
}

/* Applies as the next entry; the status of the command, with all of it in f->result. */
static inline enum status apply(struct fixture *f, const struct metadata_command *c)
{
    enum status status =
        apply_command(f->store, ++f->index, f->term, encode_command(&f->arena, c), &f->result);
    if (status != STATUS_OK) fail_msg("apply_command: %s", status_name(status));
    return f->result.status;
}

static inline struct uuid uuid_of(uint8_t number)
{
    return (struct uuid){ { number, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, number } };
}

static inline struct metadata_command found_command(struct arena *a)
{
    struct metadata_command c = command_of(METADATA_COMMAND_FOUND);
    c.found = (struct metadata_command_found){ .cluster_id = uuid_of(200),
                                               .created_ms = 1700000000000,
                                               .feature_level = 1 };
    controller_member_array_init(&c.found.controllers, a, 3);
    for (uint32_t i = 0; i < 3; i++)
        c.found.controllers.at[i] = (struct controller_member){ .node_id = (int32_t)i + 1,
                                                                .replica_id = i + 1,
                                                                .host = slice_of_text("c"),
                                                                .port = (uint16_t)(9000 + i),
                                                                .role = GROUP_ROLE_VOTER };
    return c;
}

static inline struct metadata_command register_command(struct arena *a, int32_t node_id,
                                                       uint8_t folder, uint64_t boot, uint64_t draw)
{
    struct metadata_command c = command_of(METADATA_COMMAND_REGISTER_BROKER);
    c.register_broker =
        (struct metadata_command_register_broker){ .node_id = node_id,
                                                   .folder_id = uuid_of(folder),
                                                   .boot = boot,
                                                   .draw = draw,
                                                   .rack = slice_of_text("r1"),
                                                   .software_version = slice_of_text("0.1.0"),
                                                   .registered_ms = 1700000000001,
                                                   .feature_level_max = FEATURE_LEVEL_NEWEST };
    listener_address_array_init(&c.register_broker.listeners, a, 2);
    c.register_broker.listeners.at[0] =
        (struct listener_address){ slice_of_text("control"), slice_of_text("broker"),
                                   (uint16_t)(9100 + node_id) };
    c.register_broker.listeners.at[1] =
        (struct listener_address){ slice_of_text("external"), slice_of_text("broker"),
                                   (uint16_t)(9200 + node_id) };
    return c;
}

static inline enum status found(struct fixture *f)
{
    struct metadata_command c = found_command(&f->arena);
    return apply(f, &c);
}

static inline enum status join(struct fixture *f, int32_t node_id)
{
    struct metadata_command c =
        register_command(&f->arena, node_id, (uint8_t)(100 + node_id), 1, 5);
    return apply(f, &c);
}

/* "1 2 3" */
static inline void brokers_of(struct arena *a, const char *text, struct int32_array *out)
{
    out->at = arena_array(a, 16, sizeof *out->at);
    for (char *end; *text != '\0'; text = end + strspn(end, " "))
        out->at[out->n++] = (int32_t)strtol(text, &end, 10);
}

/* placements: one per partition, "1 2 3, 2 3 1" */
static inline void placements_of(struct arena *a, const char *text,
                                 struct command_placement_array *out)
{
    uint32_t n = 1;
    for (const char *c = text; *c != '\0'; c++) n += *c == ',';
    command_placement_array_init(out, a, n);
    for (uint32_t i = 0; i < n; i++) {
        size_t length = strcspn(text, ",");
        brokers_of(a, arena_text(a, slice_of(text, length)), &out->at[i].brokers);
        text += length + (text[length] == ',');
        text += strspn(text, " ");
    }
}

static inline struct metadata_command create_command(struct arena *a, uint8_t id, const char *name,
                                                     const char *placements)
{
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_TOPIC);
    c.create_topic = (struct metadata_command_create_topic){ .topic_id = uuid_of(id),
                                                             .name = slice_of_text(name),
                                                             .created_ms = 1700000000002,
                                                             .replication_wish = 3 };
    placements_of(a, placements, &c.create_topic.partitions);
    return c;
}

static inline enum status create(struct fixture *f, uint8_t id, const char *name,
                                 const char *placements)
{
    struct metadata_command c = create_command(&f->arena, id, name, placements);
    return apply(f, &c);
}

static inline enum status delete_topic(struct fixture *f, uint8_t id)
{
    struct metadata_command c = command_of(METADATA_COMMAND_DELETE_TOPIC);
    c.delete_topic.topic_id = uuid_of(id);
    return apply(f, &c);
}

static inline enum status finish_delete(struct fixture *f, uint8_t id)
{
    struct metadata_command c = command_of(METADATA_COMMAND_FINISH_DELETE);
    c.finish_delete.topic_id = uuid_of(id);
    return apply(f, &c);
}

static inline enum status assign(struct fixture *f, uint8_t id, int32_t partition,
                                 const char *brokers)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ASSIGN_PARTITION);
    c.assign_partition.topic_id = uuid_of(id);
    c.assign_partition.partition = partition;
    c.assign_partition.replication_wish = 3;
    brokers_of(&f->arena, brokers, &c.assign_partition.brokers);
    return apply(f, &c);
}

/* what: 'c' created, 'v' voter, 'f' founded */
static inline enum status record(struct fixture *f, uint64_t raft_group, uint64_t replica_id,
                                 const char *what)
{
    struct metadata_command c = command_of(METADATA_COMMAND_RECORD_REPLICAS);
    metadata_command_recorded_array_init(&c.record_replicas.replicas, &f->arena, 1);
    c.record_replicas.replicas.at[0] = (struct metadata_command_recorded){
        .raft_group = raft_group,
        .replica_id = replica_id,
        .set_created = strchr(what, 'c') != NULL,
        .set_voter = strchr(what, 'v') != NULL,
        .set_founded = strchr(what, 'f') != NULL,
    };
    return apply(f, &c);
}

static inline enum status about_replica(struct fixture *f, enum metadata_command_kind kind,
                                        uint64_t raft_group, uint64_t replica_id)
{
    struct metadata_command c = command_of(kind);
    struct command_replica_array *replicas = kind == METADATA_COMMAND_TOMBSTONE_REPLICAS
                                                 ? &c.tombstone_replicas.replicas
                                                 : &c.erased_replicas.replicas;
    command_replica_array_init(replicas, &f->arena, 1);
    replicas->at[0] = (struct command_replica){ raft_group, replica_id };
    return apply(f, &c);
}

/* The replicas of a partition as "1@1:FCV 4@2:L"; see the planner's scene.h. */
static inline const char *rows(struct fixture *f, uint8_t id, int32_t partition)
{
    struct partition_rows p;
    assert_int_equal(query_partitions(f->store, &f->arena, uuid_of(id), partition, 1, &p),
                     STATUS_OK);
    char text[512] = "";
    size_t n = 0;
    for (size_t i = 0; p.n > 0 && i < p.at[0].replicas_n; i++) {
        const struct replica_row *r = &p.at[0].replicas[i];
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%llu@%d:%s%s%s%s%s", i > 0 ? " " : "",
                              (unsigned long long)r->replica_id, (int)r->broker,
                              r->founder ? "F" : "", r->created ? "C" : "", r->voter ? "V" : "",
                              r->fate == FATE_LEAVES ? "L" : "", r->fate == FATE_LOST ? "X" : "");
        if (r->refound_from != 0)
            n += (size_t)snprintf(text + n, sizeof text - n, "<%llu",
                                  (unsigned long long)r->refound_from);
    }
    return arena_text(&f->arena, slice_of_text(text));
}

/* Tombstones as "1001/1@1 1001/2@2". */
static inline const char *tombstones(struct fixture *f)
{
    struct tombstone_rows t;
    assert_int_equal(query_tombstones(f->store, &f->arena, &t), STATUS_OK);
    char text[512] = "";
    size_t n = 0;
    for (size_t i = 0; i < t.n; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%llu/%llu@%d", i > 0 ? " " : "",
                              (unsigned long long)t.at[i].raft_group,
                              (unsigned long long)t.at[i].replica_id, (int)t.at[i].broker);
    return arena_text(&f->arena, slice_of_text(text));
}

/* A founded cluster with brokers 1..n. */
static inline void fixture_cluster(struct fixture *f, int32_t brokers)
{
    fixture_init(f);
    assert_int_equal(found(f), STATUS_OK);
    for (int32_t i = 1; i <= brokers; i++) assert_int_equal(join(f, i), STATUS_OK);
}

/* Topic 1, "orders", one partition on 1 2 3, founded: raft group 1001, replicas 1 2 3. */
static inline void fixture_orders(struct fixture *f, int32_t brokers)
{
    fixture_cluster(f, brokers);
    assert_int_equal(create(f, 1, "orders", "1 2 3"), STATUS_OK);
    for (uint64_t i = 1; i <= 3; i++) assert_int_equal(record(f, 1001, i, "c"), STATUS_OK);
    assert_int_equal(record(f, 1001, 0, "f"), STATUS_OK);
}

#define ASSERT_SAYS(text, part)                                                                    \
    do {                                                                                           \
        if (strstr(text, part) == NULL) fail_msg("'%s' does not say '%s'", text, part);            \
    } while (0)

#endif
