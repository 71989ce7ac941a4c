/* All controllers are lost, and the metadata returns from the brokers and from an older backup, or
 * from the brokers alone.
 *
 * Invariant: after a restore, every record that was acknowledged is readable, also in topics that were
 * created, moved or recreated after the backup, and no deleted topic returns. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage/backup_file.h"
#include "common/storage/durable.h"
#include "controller/controller.h"
#include "controller/state/snapshot.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { CONTROLLERS = 3, BROKERS = 4, TOPICS = 3, PATIENCE_MS = 30000 };

static const char *const topics[TOPICS] = { "moved", "recreated", "new" };

struct scene {
    struct flotilla *f;
    struct sysadmin *admin;
    struct kafka *kafka;
    struct kafka_writer *writers[TOPICS];
    struct buf *backup;
    char text[2048];
};

static void expect(struct scene *s, bool holds, const char *what)
{
    if (holds) return;
    flotilla_print(s->f);
    fail_msg("%s; the last restore said: %s", what, s->text);
}

static void create(struct scene *s, const char *topic)
{
    expect(s, kafka_create_topic(s->kafka, topic, 1, 3, PATIENCE_MS, NULL) == 0, topic);
}

static void move(struct scene *s, const char *topic, int32_t first_broker)
{
    int32_t brokers[] = { first_broker, first_broker + 1, first_broker + 2 };
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    char text[512];
    q.topic = slice_of_text(topic);
    q.partition = 0;
    q.brokers = (struct int32_array){ .at = brokers, .n = 3 };
    expect(s, sysadmin_command(s->admin, &q, PATIENCE_MS, text) == 0, text);
    expect(s, sysadmin_settle(s->admin, PATIENCE_MS), "the move ends");
}

static void back_up_on_leader(void *arg)
{
    struct scene *s = arg;
    struct controller *c = flotilla_controller(s->f, flotilla_leader(s->f));
    struct store *store = metadata_group_store(c->metadata);
    struct buf *database = NULL;
    assert_int_equal(snapshot_export_now(store, "data/export", SNAPSHOT_WITH_SECRETS), STATUS_OK);
    assert_int_equal(durable_read(c->env, "data/export", MIB(1), &database), STATUS_OK);
    s->backup = backup_file_encode(
        &(struct backup_body){ .cluster_id = store_facts(store)->cluster_id,
                               .applied_index = store_facts(store)->applied_index,
                               .database = buf_slice(database) });
    buf_unref(database);
}

static void lose_all_controllers(struct scene *s)
{
    flotilla_run(s->f, 1000);
    for (int c = 1; c <= CONTROLLERS; c++) {
        if (flotilla_is_alive(s->f, CONTROLLER(c))) flotilla_kill(s->f, CONTROLLER(c), SIM_KILL);
        flotilla_wipe(s->f, CONTROLLER(c));
        sim_disk_put(flotilla_disk(s->f, CONTROLLER(c)), "backup", s->backup->bytes,
                     s->backup->size_bytes);
    }
}

static void begin_with_controllers(struct scene *s, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = CONTROLLERS, .brokers = BROKERS };
    *s = (struct scene){ .f = flotilla_new(seed, &opts) };
    flotilla_start_all(s->f);
    flotilla_settle(s->f, PATIENCE_MS);
    s->kafka = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 4, 0 });
    s->admin = sysadmin_new(s->f, "desk");
    create(s, "moved");
    create(s, "recreated");
    create(s, "deleted");
    move(s, "moved", 1);
    sim_process_call(flotilla_process(s->f, CONTROLLER(flotilla_leader(s->f))), back_up_on_leader,
                     s);

    assert_int_equal(kafka_delete_topic(s->kafka, "deleted", PATIENCE_MS, NULL), 0);
    assert_int_equal(kafka_delete_topic(s->kafka, "recreated", PATIENCE_MS, NULL), 0);
    create(s, "recreated");
    create(s, "new");
    for (size_t i = 0; i < TOPICS; i++)
        s->writers[i] =
            kafka_writer_new(s->kafka, topics[i], topics[i], 0, (struct sim_range){ 100, 400 });
    move(s, "moved", 2);
}

static void begin(struct scene *s, uint64_t seed)
{
    begin_with_controllers(s, seed);
    lose_all_controllers(s);
}

static bool restore(struct scene *s, int controller)
{
    return flotilla_restore(s->f, CONTROLLER(controller), "backup", s->text);
}

static void start_restored(struct scene *s, int controller)
{
    flotilla_start(s->f, CONTROLLER(controller));
    flotilla_settle(s->f, PATIENCE_MS);
    expect(s, sysadmin_settle(s->admin, PATIENCE_MS), "all partitions are healthy");
}

static void check_and_end(struct scene *s)
{
    create(s, "deleted");
    for (size_t i = 0; i < TOPICS; i++) {
        expect(s, kafka_writer_run(s->writers[i], 3, PATIENCE_MS), topics[i]);
        kafka_writer_stop(s->writers[i]);
    }
    flotilla_run(s->f, 3000);
    for (size_t i = 0; i < TOPICS; i++) {
        struct kafka_log *log = kafka_read(s->kafka, topics[i], 0, PATIENCE_MS);
        expect(s, log != NULL, topics[i]);
        kafka_check(log, &s->writers[i], 1, NULL);
        kafka_log_free(log);
    }
    buf_unref(s->backup);
    sysadmin_free(s->admin);
    kafka_free(s->kafka);
    flotilla_free(s->f);
}

static void restore_twice(void *arg, uint64_t seed)
{
    struct scene s;
    begin(&s, seed);
    expect(&s, restore(&s, 1), "the first restore");
    expect(&s, strstr(s.text, "records: 2. Topics deleted since the backup: 2.") != NULL, "counts");
    start_restored(&s, 1);
    create(&s, "between");

    expect(&s, !restore(&s, 2), "a restore beside a running controller is refused");
    lose_all_controllers(&s);
    expect(&s, restore(&s, 2), "the second restore");
    start_restored(&s, 2);
    expect(&s, kafka_knows_topic(s.kafka, 1, "between"), "the topic of the first restore stays");
    check_and_end(&s);
}

TEST(the_same_backup_can_be_restored_twice_without_losing_later_changes)
{
    sim_for_seeds(1, 2, restore_twice, NULL);
}

static bool is_expected_death(void *arg, int node)
{
    return true;
}

static void restore_under_faults(void *arg, uint64_t seed)
{
    struct scene s;
    begin(&s, seed);
    flotilla_on_death(s.f, is_expected_death, NULL);
    flotilla_kill(s.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(s.f, BROKER(2), SIM_POWER_LOSS);
    expect(&s, !restore(&s, 3) && strstr(s.text, "only 2 of 4 brokers") != NULL, "too few brokers");
    flotilla_start(s.f, BROKER(1));
    flotilla_start(s.f, BROKER(2));

    struct sim_disk *disk = flotilla_disk(s.f, CONTROLLER(3));
    bool is_restored = false;
    for (uint64_t n = 5; !is_restored && n < 1000; n += 5 + sim_random(flotilla_sim(s.f), 30)) {
        sim_disk_crash_at(disk, n, SIM_POWER_LOSS);
        /* The power may also fail after the last write. */
        is_restored = restore(&s, 3) || strstr(s.text, "holds a controller's data") != NULL;
    }
    expect(&s, is_restored, "a restore ends");
    sim_disk_crash_at(disk, 0, SIM_POWER_LOSS);
    start_restored(&s, 3);
    check_and_end(&s);
}

TEST(a_restore_waits_for_brokers_and_survives_power_losses)
{
    sim_for_seeds(1, 2, restore_under_faults, NULL);
}

static bool rebuild(struct scene *s, int controller, int broker)
{
    return flotilla_restore_from_brokers(s->f, CONTROLLER(controller), broker, s->text);
}

static bool has_controller_leader(void *f)
{
    return flotilla_leader(f) != 0;
}

static void rebuild_after_a_wrong_bootstrap(void *arg, uint64_t seed)
{
    struct scene s;
    begin_with_controllers(&s, seed);
    flotilla_kill(s.f, BROKER(1), SIM_KILL);
    create(&s, "missed");
    lose_all_controllers(&s);
    flotilla_start(s.f, BROKER(1));

    for (int c = 1; c <= CONTROLLERS; c++) flotilla_start(s.f, CONTROLLER(c));
    expect(&s, flotilla_run_until(s.f, has_controller_leader, s.f, PATIENCE_MS), "a new cluster");
    flotilla_run(s.f, 5000);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    expect(&s, !rebuild(&s, 1, 1) && strstr(s.text, "by mistake") != NULL, "its data is kept");
    flotilla_wipe(s.f, CONTROLLER(1));
    expect(&s, !rebuild(&s, 1, 5) && strstr(s.text, "no metadata came") != NULL, "no such broker");

    expect(&s, rebuild(&s, 1, 1), "the rebuild begins at a broker with outdated metadata");
    expect(&s, strstr(s.text, "controller 2 at controller2:9190 runs another") != NULL, "warning");
    for (int c = 2; c <= CONTROLLERS; c++) {
        flotilla_kill(s.f, CONTROLLER(c), SIM_KILL);
        flotilla_wipe(s.f, CONTROLLER(c));
    }
    start_restored(&s, 1);
    flotilla_run(s.f, 10000); /* broker 1 backs off after metadata of the wrong cluster */
    expect(&s, kafka_knows_topic(s.kafka, 1, "missed"), "the newest metadata was used");
    create(&s, "between");

    expect(&s, !rebuild(&s, 2, 2), "a rebuild beside a running controller is refused");
    lose_all_controllers(&s);
    expect(&s, rebuild(&s, 2, 2), "the second rebuild");
    start_restored(&s, 2);
    expect(&s, kafka_knows_topic(s.kafka, 1, "between"), "the topic of the first rebuild stays");
    check_and_end(&s);
}

TEST(the_brokers_alone_rebuild_controllers_that_bootstrapped_an_empty_cluster)
{
    sim_for_seeds(1, 2, rebuild_after_a_wrong_bootstrap, NULL);
}

static void rebuild_under_power_losses(void *arg, uint64_t seed)
{
    struct scene s;
    begin(&s, seed);
    flotilla_on_death(s.f, is_expected_death, NULL);
    struct sim_disk *disk = flotilla_disk(s.f, CONTROLLER(3));
    bool is_restored = false;
    for (uint64_t n = 5; !is_restored && n < 1000; n += 5 + sim_random(flotilla_sim(s.f), 30)) {
        sim_disk_crash_at(disk, n, SIM_POWER_LOSS);
        is_restored = rebuild(&s, 3, 4) || strstr(s.text, "holds a controller's data") != NULL;
    }
    expect(&s, is_restored, "a rebuild ends");
    sim_disk_crash_at(disk, 0, SIM_POWER_LOSS);
    start_restored(&s, 3);
    check_and_end(&s);
}

TEST(a_rebuild_from_the_brokers_survives_power_losses)
{
    sim_for_seeds(1, 1, rebuild_under_power_losses, NULL);
}

static int command_on(struct scene *s, enum admin_command_kind kind, const char *topic, int broker)
{
    struct admin_command_request q = sysadmin_request(kind);
    q.topic = slice_of_text(topic);
    q.partition = 0;
    q.broker_id = broker;
    q.is_forced = true;
    return sysadmin_command(s->admin, &q, PATIENCE_MS, s->text);
}

/* The survivor stops right after the command, so it has not copied its log when the controllers
 * are lost. The other two replicas return, and must not go on as the old Raft group. */
static void restore_during_forced_recovery(void *has_backup, uint64_t seed)
{
    struct scene s;
    begin_with_controllers(&s, seed);
    for (size_t i = 0; i < TOPICS; i++) kafka_writer_stop(s.writers[i]);
    flotilla_run(s.f, 3000);
    flotilla_kill(s.f, BROKER(3), SIM_KILL);
    flotilla_kill(s.f, BROKER(4), SIM_KILL);
    flotilla_run(s.f, 15000);
    flotilla_kill(s.f, BROKER(2), SIM_POWER_LOSS);
    expect(&s, command_on(&s, ADMIN_COMMAND_KIND_PARTITION_RECOVER, "moved", 2) == 0, "recover");
    lose_all_controllers(&s);
    for (int b = 2; b <= BROKERS; b++) flotilla_start(s.f, BROKER(b));

    expect(&s, *(bool *)has_backup ? restore(&s, 1) : rebuild(&s, 1, 1), "the restore");
    start_restored(&s, 1);
    for (size_t i = 0; i < TOPICS; i++) kafka_writer_go_on(s.writers[i]);
    check_and_end(&s);
}

TEST(a_forced_recovery_finishes_after_a_restore)
{
    sim_for_seeds(1, 1, restore_during_forced_recovery, &(bool){ true });
    sim_for_seeds(1, 1, restore_during_forced_recovery, &(bool){ false });
}

static int adopt(struct scene *s, const char *topic, struct uuid topic_id)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_TOPIC_ADOPT);
    q.topic = slice_of_text(topic);
    q.topic_id = topic_id;
    return sysadmin_command(s->admin, &q, PATIENCE_MS, s->text);
}

static struct uuid id_of(struct scene *s, const char *topic)
{
    struct arena arena;
    struct cluster_status_response status;
    struct uuid id = { { 0 } };
    arena_init(&arena, MIB(16));
    expect(s, sysadmin_status(s->admin, &arena, &status), "the status");
    for (uint32_t i = 0; i < status.partitions.n; i++)
        if (slice_equal_text(status.partitions.at[i].topic, topic))
            id = status.partitions.at[i].topic_id;
    arena_close(&arena);
    return id;
}

static void adopt_after_a_forced_restore(void *arg, uint64_t seed)
{
    struct scene s;
    begin_with_controllers(&s, seed);
    buf_unref(s.backup);
    sim_process_call(flotilla_process(s.f, CONTROLLER(flotilla_leader(s.f))), back_up_on_leader,
                     &s);
    expect(&s, kafka_create_topic(s.kafka, "late", 2, 3, PATIENCE_MS, NULL) == 0, "late");
    expect(&s, kafka_grow_topic(s.kafka, "new", 2, PATIENCE_MS, NULL) == 0, "grow");
    struct uuid late = id_of(&s, "late"), grown = id_of(&s, "new");
    const char *names[] = { "late", "new" };
    struct kafka_writer *writers[2];
    for (size_t i = 0; i < 2; i++) {
        writers[i] = kafka_writer_new(s.kafka, i == 0 ? "late" : "grown", names[i], 1,
                                      (struct sim_range){ 100, 400 });
        expect(&s, kafka_writer_run(writers[i], 3, PATIENCE_MS), names[i]);
        kafka_writer_stop(writers[i]);
    }
    lose_all_controllers(&s);
    for (int b = 1; b <= BROKERS; b++) flotilla_stop(s.f, BROKER(b));
    expect(&s, flotilla_force_restore(s.f, CONTROLLER(1), "backup", s.text), "the restore");
    for (int b = 1; b <= BROKERS; b++) flotilla_start(s.f, BROKER(b));
    start_restored(&s, 1);
    flotilla_run(s.f, 5000);
    expect(&s, !kafka_knows_topic(s.kafka, 1, "late"), "the restore misses the topic");

    expect(&s, adopt(&s, "moved", late) != 0, "a name that is taken");
    expect(&s, adopt(&s, "other", grown) != 0, "another name for a known topic");
    expect(&s, adopt(&s, "late", late) == 0, "the topic is adopted");
    expect(&s, adopt(&s, "late", late) != 0, "nothing is left to adopt");
    expect(&s, adopt(&s, "new", grown) == 0, "the added partition is adopted");
    expect(&s, sysadmin_settle(s.admin, PATIENCE_MS), "all partitions are healthy");
    for (size_t i = 0; i < 2; i++) {
        kafka_writer_go_on(writers[i]);
        expect(&s, kafka_writer_run(writers[i], 3, PATIENCE_MS), names[i]);
        kafka_writer_stop(writers[i]);
        flotilla_run(s.f, 3000);
        struct kafka_log *log = kafka_read(s.kafka, names[i], 1, PATIENCE_MS);
        expect(&s, log != NULL, names[i]);
        kafka_check(log, &writers[i], 1, NULL);
        kafka_log_free(log);
    }
    expect(&s, kafka_delete_topic(s.kafka, "late", PATIENCE_MS, NULL) == 0, "it can be deleted");
    check_and_end(&s);
}

TEST(topics_and_partitions_that_a_forced_restore_missed_can_be_adopted)
{
    sim_for_seeds(1, 1, adopt_after_a_forced_restore, NULL);
}
