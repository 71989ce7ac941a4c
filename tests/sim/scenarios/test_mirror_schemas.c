/* Mirrors that copy a schema registry. The invariant is that an id which either cluster has
 * acknowledged never means another schema in any of them. */
#include "tests/lib/c/test.h"

#include "controller/state/mirrored_registry.h"
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/schema_story.h"
#include "tests/sim/cluster/scripted_registry.h"

static void begin_with(uint64_t seed, int controllers)
{
    mirror_story_begin(seed, NULL,
                       &(struct flotilla_opts){ .controllers = controllers, .brokers = 1 });
    scripted_registry_reset();
}

static struct mirror_registry *registry_at(const char *url)
{
    struct mirror_registry *r = arena_alloc(&arena, sizeof *r);
    mirror_registry_init(r);
    r->url = slice_of_text(url);
    return r;
}

static struct alter_mirror_request creation_with_registry(struct served_cluster *source)
{
    struct alter_mirror_request q = creation_from(source);
    q.registry = registry_at("http://registry.test");
    return q;
}

static void require(struct served_cluster *c, struct alter_mirror_request q)
{
    mirror_admin_require(c, &q);
}

/* As lines of "kind: detail". */
static struct slice text_of(const struct schema_comparison *c)
{
    const char *text = c != NULL ? arena_text(&arena, c->error) : "unknown";
    for (uint32_t i = 0; c != NULL && i < c->findings.n; i++)
        text = TEXT("%s%s: %s\n", text, schema_finding_kind_text(c->findings.at[i].kind),
                    arena_text(&arena, c->findings.at[i].detail));
    return slice_of_text(text);
}

static struct slice start_copying(void)
{
    require(TARGET, creation_with_registry(SOURCE));
    EVENTUALLY(describe()->schemas != NULL);
    return text_of(describe()->schemas);
}

static struct slice compare(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_COMPARE_SCHEMAS);
    struct alter_mirror_response r = { 0 };
    q.registry = registry_at("http://registry.test");
    q.check_id.bytes[0] = 1;
    while (r.schemas == NULL && r.error_code == 0)
        CALL(TARGET, VIA_CONTROLLER, API_ALTER_MIRROR, alter_mirror, 0, &q, &r);
    assert_int_equal(r.error_code, 0);
    return text_of(r.schemas);
}

static bool resolves(struct served_cluster *c, int32_t id, const char *text)
{
    return contains(rest_get(c, TEXT("/schemas/ids/%d", id)), TEXT("\"schema\":\"%s\"", text));
}

static bool has_versions(const char *subject, const char *versions)
{
    return slice_equal_text(rest_get(TARGET, TEXT("/subjects/%s/versions", subject)), versions);
}

static bool has_ended(struct served_cluster *c)
{
    const struct describe_mirrors_mirror *m = mirror_admin_describe(c, &arena);
    return m != NULL && m->phase == MIRROR_PHASE_ENDED;
}

static void set(json_t *row, const char *key, const char *json)
{
    assert_int_equal(json_object_set_new(row, key, json_loads(json, JSON_DECODE_ANY, NULL)), 0);
}

static void refer(json_t *row, const char *subject)
{
    set(row, "references", TEXT("[{\"name\":\"r\",\"subject\":\"%s\",\"version\":1}]", subject));
}

static const char *referring_body(const char *text, const char *subject)
{
    return TEXT(
        "{\"schema\":\"%s\",\"references\":[{\"name\":\"r\",\"subject\":\"%s\",\"version\":1}]}",
        text, subject);
}

/* ---- copying ---- */

TEST(ids_guids_deletions_and_settings_are_copied_from_every_kind_of_registry)
{
    for (enum registry_dialect dialect = 0; dialect < DIALECTS; dialect++) {
        begin_with(1, 1);
        scripted_registry.dialect = dialect;
        refer(scripted_registry_add("a", 4, 5, "referrer"), "z");
        set(scripted_registry_add("a", 7, 6, "gone"), "deleted", "true");
        for (int i = 1; i <= 140; i++) scripted_registry_add("many", i, 100 + i, TEXT("s%d", i));
        set(scripted_registry_add("z", 1, 900, "base"), "guid",
            "\"00000000-0000-4000-8000-00000000000a\"");
        scripted_registry_respond("/config", "{\"compatibilityLevel\":\"FULL\"}");
        scripted_registry_respond("/config/a", "{\"compatibilityLevel\":\"NONE\"}");
        if (dialect == DIALECT_UNPAGED)
            scripted_registry_respond("/master_available", "{\"master_available\":false}");
        scripted_registry_respond("/mode/z", "{\"mode\":\"READONLY\"}");
        assert_string_equal(arena_text(&arena, start_copying()), "");
        assert_int_equal(describe()->schemas->versions, 143);
        assert_true(resolves(TARGET, 5, "referrer") && resolves(TARGET, 6, "gone") &&
                    resolves(TARGET, 240, "s140"));
        assert_true(has_versions("a", "[4]"));
        expect_words(rest_get(TARGET, "/schemas/guids/00000000-0000-4000-8000-00000000000a"),
                     "base");
        expect_words(rest_get(TARGET, "/config"), "FULL");
        assert_int_equal(contains(rest_get(TARGET, "/config"), "\"normalize\":true"),
                         dialect == DIALECT_UNPAGED);
        expect_words(rest_get(TARGET, "/config/a"), "NONE");
        expect_words(rest_get(TARGET, "/mode/z"), "READONLY");
        assert_false(contains(compare(), "difference"));
        mirror_story_end(NULL);
    }
}

TEST(source_with_confluents_default_level_keeps_it_whether_it_names_it_or_not)
{
    for (int is_named = 0; is_named < 2; is_named++) {
        begin_with(1, 1);
        scripted_registry_add("a", 1, 1, "first");
        if (is_named) scripted_registry_respond("/config", "{\"compatibilityLevel\":\"BACKWARD\"}");
        expect_words(rest_get(TARGET, "/config"), "\"BACKWARD_TRANSITIVE\"");
        start_copying();
        expect_words(rest_get(TARGET, "/config"), "\"BACKWARD\"");
        assert_false(contains(compare(), "difference"));
        mirror_story_end(NULL);
    }
}

TEST(registry_is_read_only_while_it_is_copied_but_finds_known_schemas)
{
    begin_with(2, 1);
    scripted_registry_add("a", 1, 41, "known");
    start_copying();
    struct alter_mirror_request q = creation_from(SOURCE);
    q.action = ALTER_MIRROR_ACTION_UPDATE; /* a new source keeps the registry */
    require(TARGET, q);
    assert_int_equal(try_register(TARGET, "a", "known"), 41);
    expect_words(rest(TARGET, "POST", "/subjects/b/versions", "{\"schema\":\"new\"}").body,
                 "Mirror 'm'");
    assert_int_equal(rest(TARGET, "DELETE", "/subjects/a", "").http_status, 422);
    assert_int_equal(rest(TARGET, "PUT", "/mode", "{\"mode\":\"READWRITE\"}").http_status, 422);
    q = creation_with_registry(SOURCE);
    q.name = slice_of_text("second");
    expect_refusal(q, STATUS_CONFLICT, "Mirror 'm' copies");
    q.registry = registry_at("http://user:secret@registry.test");
    expect_refusal(q, STATUS_INVALID, "--source-registry-credentials");
}

TEST(blockers_are_found_beforehand_delay_the_promotion_and_stop_no_other_schema)
{
    static const char *const expected[] = {
        "blocker: subject id, version 1: id 1 means another schema",
        "blocker: subject local, version 1: it has id 2 at the source, but 1 here",
        "blocker: subject user, version 1: it refers to version 1 of subject local",
        "blocker: subject rules, version 1: rule sets",
        "blocker: the source has the context .east",
        "blocker: subject fine: the source refuses to show the compatibility level",
        "unparsed: subject dangling, version 1: id 5",
        "unparsed: subject broken, version 1: id 7",
    };
    begin_with(3, 1);
    fill(SOURCE, "t", 1);
    assert_int_equal(must_register(TARGET, "local", "mine"), 1);
    scripted_registry_add("id", 1, 1, "theirs");
    scripted_registry_add("local", 1, 2, "other");
    refer(scripted_registry_add("user", 1, 3, "user"), "local");
    set(scripted_registry_add("rules", 1, 90000000, "ruled"), "ruleSet",
        "{\"domainRules\":[{\"name\":\"e\"}]}");
    refer(scripted_registry_add("dangling", 1, 5, "old"), "nowhere");
    scripted_registry_add("broken", 1, 7, "invalid");
    scripted_registry_add("fine", 1, 6, "fine");
    scripted_registry_respond("/contexts", "[\".\",\".east\"]");
    scripted_registry_respond("/config/fine", "403");
    struct slice dry_run = compare();
    assert_false(resolves(TARGET, 6, "fine"));
    struct slice status = start_copying();
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        expect_words(dry_run, expected[i]);
        expect_words(status, expected[i]);
    }
    assert_true(resolves(TARGET, 1, "mine") && resolves(TARGET, 5, "old") &&
                resolves(TARGET, 6, "fine"));
    expect_words(findings(), "schemas_not_copied");

    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, 20000);
    assert_true(topic_says("t", "--no-source-registry"));
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.registry = registry_at("");
    require(TARGET, q);
    EVENTUALLY(has_ended(TARGET));
    assert_true(must_register(TARGET, "new", "new") > 90000000);
}

TEST(version_that_the_store_rejects_does_not_stop_the_rest_of_its_command)
{
    begin_with(4, 1);
    for (int i = 1; i <= 2; i++)
        set(scripted_registry_add("a", i, i, TEXT("s%d", i)), "guid",
            "\"00000000-0000-4000-8000-00000000000a\"");
    scripted_registry_add("a", 3, 3, "s3");
    expect_words(start_copying(), "blocker: subject a, version 2: The GUID");
    assert_true(has_versions("a", "[1,3]"));
}

TEST(permanent_deletions_and_outages_at_the_source_remove_no_id)
{
    begin_with(5, 1);
    scripted_registry_add("a", 1, 1, "replaced");
    scripted_registry_add("a", 2, 2, "deleted");
    scripted_registry_add("hidden", 1, 3, "hidden");
    start_copying();
    scripted_registry_respond("/schemas?deleted=false&offset=0&limit=1000", "503");
    EVENTUALLY(contains(findings(), "HTTP status 503"));
    assert_true(has_versions("a", "[1,2]"));
    scripted_registry_reset();
    EVENTUALLY(contains(findings(), "lists no schemas"));
    scripted_registry_add("a", 1, 4, "successor");
    EVENTUALLY(has_versions("a", "[1]"));
    expect_words(rest_get(TARGET, "/subjects/a/versions/latest"), "successor");
    assert_true(resolves(TARGET, 1, "replaced") && resolves(TARGET, 2, "deleted"));
    assert_true(has_versions("hidden", "[1]"));
    assert_false(contains(compare(), "difference"));
}

static void delete_first_row_between_pages(const char *path)
{
    if (strstr(path, "deleted=false") == NULL || strstr(path, "offset=0") != NULL) return;
    json_array_remove(scripted_registry.versions, 0);
    scripted_registry.before_request = NULL;
}

TEST(deletion_between_two_pages_hides_no_other_version)
{
    begin_with(6, 1);
    for (int i = 1; i <= 9; i++) scripted_registry_add("a", i, i, TEXT("s%d", i));
    scripted_registry.before_request = delete_first_row_between_pages;
    start_copying();
    assert_true(has_versions("a", "[1,2,3,4,5,6,7,8,9]"));
}

TEST(paused_mirror_copies_nothing_and_the_comparison_says_so)
{
    begin_with(7, 1);
    json_t *row = scripted_registry_add("a", 1, 1, "first");
    start_copying();
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    set(row, "deleted", "true");
    scripted_registry_add("a", 2, 2, "second");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    expect_words(compare(), "difference: subject a, version 1: id 1 is deleted only at the source");
    expect_words(compare(), "difference: subject a, version 2: id 2 is not copied");
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(has_versions("a", "[2]"));
    flotilla_stop(t.target.f, CONTROLLER(1));
}

TEST(what_the_source_lists_but_does_not_show_is_a_blocker_and_stops_no_other_version)
{
    begin_with(12, 1);
    scripted_registry.dialect = DIALECT_UNLISTED;
    for (int i = 1; i <= 3; i++) scripted_registry_add("a", i, i, TEXT("s%d", i));
    scripted_registry_add("b/c", 1, 4, "its encoded name is not found");
    scripted_registry_respond("/subjects/a/versions/1?deleted=true", "404");
    scripted_registry_respond("/subjects/a/versions/2?deleted=true", "500");
    struct slice status = start_copying();
    expect_words(status, "blocker: subject a, version 1: the source lists it");
    expect_words(status, "blocker: subject a, version 2: the source lists it");
    expect_words(status, "blocker: subject b/c: the source lists it");
    assert_true(has_versions("a", "[3]"));
}

TEST(subjects_that_a_flotilla_source_hides_are_a_blocker)
{
    begin_with(13, 1);
    scripted_registry_add("a", 1, 1, "visible");
    scripted_registry_respond("/flotilla/next-id", "{\"nextId\":3,\"hasHiddenSubjects\":true}");
    expect_words(compare(), "blocker: the source hides subjects");
}

TEST(own_registry_is_refused_as_the_source)
{
    begin_with(14, 1);
    scripted_registry_respond("/flotilla/next-id",
                              arena_text(&arena, rest_get(TARGET, "/flotilla/next-id")));
    expect_words(compare(), "this cluster's own registry");
}

TEST(outage_of_a_products_own_path_fails_the_reading_but_a_denial_does_not)
{
    begin_with(15, 1);
    scripted_registry_respond("/flotilla/next-id", "401");
    scripted_registry_respond("/master_available", "503");
    expect_words(compare(), "GET /master_available has HTTP status 503");
}

static void end_throttling_after_pauses(const char *path)
{
    if (scripted_registry.paused_ms >= 3000) json_object_clear(scripted_registry.responses);
}

TEST(rate_limit_of_the_source_slows_the_reading_down)
{
    begin_with(16, 1);
    scripted_registry_add("a", 1, 1, "only");
    scripted_registry_respond("/config/a", "429");
    scripted_registry.before_request = end_throttling_after_pauses;
    assert_string_equal(arena_text(&arena, start_copying()), "");
}

TEST(schema_whose_reference_appears_later_is_found_in_another_spelling)
{
    begin_with(17, 1);
    json_t *row = scripted_registry_add("a", 1, 2, "referrer");
    refer(row, "z");
    expect_words(start_copying(), "unparsed");
    scripted_registry_add("z", 1, 1, "base");
    EVENTUALLY(resolves(TARGET, 1, "base"));
    expect_words(rest(TARGET, "POST", "/subjects/a", referring_body("refer rer", "z")).body,
                 "\"id\":2");
}

TEST(freezing_the_source_neither_unlocks_nor_locks_a_subject)
{
    static const char read_only[] = "{\"mode\":\"READONLY\"}";
    begin_with(18, 1);
    scripted_registry_add("locked", 1, 1, "first");
    scripted_registry_add("open", 1, 2, "second");
    scripted_registry_respond("/mode/locked", read_only);
    start_copying();
    scripted_registry_respond("/mode", read_only);
    scripted_registry_respond("/mode/open", read_only);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    EVENTUALLY(has_ended(TARGET));
    expect_words(rest_get(TARGET, "/mode/locked"), "READONLY");
    must_register(TARGET, "open", "third");
}

TEST(lookup_of_an_id_that_is_not_copied_yet_fetches_it_and_is_no_miss)
{
    begin_with(19, 1);
    scripted_registry_add("a", 1, 5, "old");
    start_copying();
    scripted_registry_add("a", 2, 6, "new");
    struct registry_client *client = registry_client_new(t.target.f);
    assert_int_equal(registry_client_ask(client, 1, "GET", "/schemas/ids/6", NULL)->status, 200);
    assert_int_equal(registry_client_ask(client, 1, "GET", "/schemas/ids/4", NULL)->status, 404);
    scripted_registry.is_down = true;
    assert_int_equal(registry_client_ask(client, 1, "GET", "/schemas/ids/7", NULL)->status, 503);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    assert_int_equal(registry_client_ask(client, 1, "GET", "/schemas/ids/7", NULL)->status, 404);
    registry_client_free(client);
}

TEST(lookup_of_a_guid_that_is_not_copied_yet_fetches_it_and_is_no_miss)
{
    static const char copied[] = "/schemas/guids/00000000-0000-4000-8000-00000000000a";
    static const char unknown[] = "/schemas/guids/00000000-0000-4000-8000-00000000000b";
    begin_with(19, 1);
    scripted_registry_add("a", 1, 5, "old");
    start_copying();
    set(scripted_registry_add("a", 2, 6, "new"), "guid",
        "\"00000000-0000-4000-8000-00000000000a\"");
    struct registry_client *client = registry_client_new(t.target.f);
    assert_int_equal(registry_client_ask(client, 1, "GET", copied, NULL)->status, 200);
    assert_int_equal(registry_client_ask(client, 1, "GET", "/schemas/guids/x", NULL)->status, 404);
    scripted_registry.is_down = true;
    assert_int_equal(registry_client_ask(client, 1, "GET", unknown, NULL)->status, 503);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    assert_int_equal(registry_client_ask(client, 1, "GET", unknown, NULL)->status, 404);
    registry_client_free(client);
}

/* ---- the end of the copying ---- */

TEST(promotion_copies_once_more_and_then_reports_registrations_at_the_source)
{
    begin_with(8, 1);
    fill(SOURCE, "t", 1); /* without schemas, which must not stop the copy */
    assert_int_equal(sysadmin_set(t.source.admin, SYSADMIN_TOPIC, "t", TOPIC_VALUE_VALIDATION,
                                  "true"),
                     0);
    scripted_registry_respond("/mode", "{\"mode\":\"READONLY\"}");
    start_copying();
    await_end(TARGET, "t", 10);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, 8000);
    scripted_registry_add("t-value", 1, 70, "last");
    EVENTUALLY(has_ended(TARGET));
    assert_int_equal(produce_id(TARGET, "t", 70), 0);
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_INVALID_RECORD);
    assert_int_equal(must_register(TARGET, "new", "new"), 70 + PROMOTION_ID_GAP);
    assert_int_equal(findings().n, 0);

    scripted_registry_add("t-value", 2, 71, "late");
    EVENTUALLY(contains(findings(), "source_written: subject t-value, version 2: id 71"));
    assert_false(resolves(TARGET, 71, "late"));
}

TEST(mirror_without_a_registry_does_not_copy_the_validation)
{
    begin_with(9, 1);
    create_configured(SOURCE, "t", validated);
    start_mirror("", "");
    assert_true(has_text(&await_state("t", DESCRIBE_MIRRORS_STATE_MIRRORING)->skipped_settings,
                         "--source-registry"));
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    EVENTUALLY(produce_one(TARGET, "t") == 0);
}

TEST(mirror_without_a_registry_leaves_the_ids_in_its_records_unused)
{
    begin_with(20, 1);
    int32_t theirs = must_register(SOURCE, "t-value", "theirs");
    start_mirror("", "");
    int32_t ours = must_register(TARGET, "t-value", "ours");
    assert_true(ours > theirs + PROMOTION_ID_GAP);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    assert_int_equal(must_register(TARGET, "t-value", "next"), ours + 1);
}

TEST(failover_and_deletion_before_the_first_copy_still_skip_the_sources_ids)
{
    for (int deletes = 0; deletes <= 1; deletes++) {
        begin_with(10, 1);
        scripted_registry.is_down = true;
        expect_words(start_copying(), "connection refused");
        steer(deletes ? ALTER_MIRROR_ACTION_DELETE : ALTER_MIRROR_ACTION_FAILOVER, "");
        assert_true(must_register(TARGET, "a", "new") > PROMOTION_ID_GAP);
        mirror_story_end(NULL);
    }
}

/* ---- there and back between two clusters ---- */

enum { SWITCHES = 4, ACKNOWLEDGED_MAX = 64 };

static struct acknowledged {
    int32_t id;
    bool is_in[2]; /* it must resolve in that cluster */
} acknowledged[ACKNOWLEDGED_MAX];
static int acknowledged_n;
static struct served_cluster *const sides[] = { SOURCE, TARGET };

static int draw(int below)
{
    return (int)sim_random(flotilla_sim(t.target.f), (uint64_t)below);
}

/* A job cannot call into another simulated process, so the scripted registry stands in for it. */
static void publish(struct served_cluster *c)
{
    struct slice rows = rest_get(c, "/schemas?deleted=true");
    scripted_registry_reset();
    json_decref(scripted_registry.versions);
    scripted_registry.versions = json_loadb((const char *)rows.at, rows.n, 0, NULL);
    assert_true(json_is_array(scripted_registry.versions));
    scripted_registry_respond("/config", arena_text(&arena, rest_get(c, "/config")));
    scripted_registry_respond("/flotilla/next-id",
                              arena_text(&arena, rest_get(c, "/flotilla/next-id")));
    scripted_registry_respond("/flotilla/deleted-subjects",
                              arena_text(&arena, rest_get(c, "/flotilla/deleted-subjects")));
}

static void register_some(int side, int n)
{
    for (; n > 0; n--) {
        int32_t id;
        const char *subject = TEXT("s%d", draw(2));
        EVENTUALLY((id = try_register(sides[side], subject, TEXT("n%d", acknowledged_n))) != 0);
        for (int i = 0; i < acknowledged_n; i++)
            if (acknowledged[i].id == id) fail_msg("id %d was given to two schemas", id);
        assert_true(acknowledged_n < ACKNOWLEDGED_MAX);
        acknowledged[acknowledged_n++] = (struct acknowledged){ id, { side == 0, side == 1 } };
    }
}

static void check_meanings(int side)
{
    for (int i = 0; i < acknowledged_n; i++) {
        struct acknowledged *a = &acknowledged[i];
        int status;
        EVENTUALLY(
            (status = rest(sides[side], "GET", TEXT("/schemas/ids/%d", a->id), "").http_status) ==
                200 ||
            status == 404);
        a->is_in[side] |= status == 200;
        if (a->is_in[side] && !resolves(sides[side], a->id, TEXT("n%d", i)))
            fail_msg("id %d is lost, or has another meaning", a->id);
    }
}

static void maybe_lose_leader(struct served_cluster *c)
{
    flotilla_run(c->f, (uint64_t)draw(40));
    int leader = flotilla_leader(c->f);
    if (leader == 0 || draw(2) == 0) return;
    if (draw(2) == 0)
        flotilla_stop(c->f, CONTROLLER(leader));
    else
        flotilla_kill(c->f, CONTROLLER(leader), SIM_CRASH_LOSES_CACHE);
    flotilla_start(c->f, CONTROLLER(leader));
    flotilla_settle(c->f, PATIENCE_MS);
    EVENTUALLY(mirror_admin_describe(c, &arena) != NULL);
}

static void switch_over(int from, int to, bool is_reverse)
{
    bool is_planned = draw(2) == 0;
    struct alter_mirror_request q = creation_with_registry(sides[from]);
    q.is_reverse = is_reverse;
    publish(sides[from]);
    require(sides[to], q);
    maybe_lose_leader(sides[to]);
    flotilla_run(t.target.f, (uint64_t)draw(3) * 500);
    register_some(from, draw(3));
    publish(sides[from]);
    scripted_registry.is_down = !is_planned;
    require(sides[to], mirror_admin_request(is_planned ? ALTER_MIRROR_ACTION_PROMOTE
                                                       : ALTER_MIRROR_ACTION_FAILOVER));
    maybe_lose_leader(sides[to]);
    EVENTUALLY(has_ended(sides[to]));
    for (int i = 0; is_planned && i < acknowledged_n; i++)
        acknowledged[i].is_in[to] |= acknowledged[i].is_in[from];
    require(sides[to], mirror_admin_request(ALTER_MIRROR_ACTION_DELETE));
    register_some(to, is_reverse ? draw(3) : 1); /* an empty source would be a blocker */
    register_some(from, draw(3));                /* by applications that were left behind */
    check_meanings(from);
    check_meanings(to);
}

static void run_switches(void *arg, uint64_t seed)
{
    begin_with(seed, 3);
    acknowledged_n = 0;
    allow_any_change(SOURCE);
    allow_any_change(TARGET);
    register_some(0, 3);
    for (int i = 0; i < SWITCHES; i++) switch_over(i % 2, 1 - i % 2, i > 0);
    mirror_story_end(NULL);
}

TEST(acknowledged_id_keeps_its_meaning_through_failovers_and_the_way_back)
{
    sim_for_seeds(1, 5, run_switches, NULL);
}

static void delete_permanently(struct served_cluster *c, const char *subject)
{
    assert_int_equal(rest(c, "DELETE", TEXT("/subjects/%s", subject), "").http_status, 200);
    assert_int_equal(
        rest(c, "DELETE", TEXT("/subjects/%s?permanent=true", subject), "").http_status, 200);
}

static bool lists(struct served_cluster *c, const char *target, const char *subjects)
{
    return slice_equal_text(rest_get(c, target), subjects);
}

TEST(permanently_deleted_subject_is_deleted_on_the_standby_and_does_not_return)
{
    begin_with(22, 1);
    int32_t id = must_register(SOURCE, "gone", "secret");
    must_register(SOURCE, "later", "deleted on the standby");
    publish(SOURCE);
    start_copying();
    delete_permanently(SOURCE, "gone");
    publish(SOURCE);
    flotilla_run(t.target.f, 65000);
    if (!lists(TARGET, "/subjects", "[\"later\"]")) fail_msg("a deleted subject lives on");
    assert_true(resolves(TARGET, id, "secret"));

    must_register(SOURCE, "uncopied", "registered just before the disaster");
    require(TARGET, mirror_admin_request(ALTER_MIRROR_ACTION_FAILOVER));
    EVENTUALLY(has_ended(TARGET));
    delete_permanently(TARGET, "later");
    publish(TARGET);
    struct alter_mirror_request back = creation_with_registry(TARGET);
    back.is_reverse = true;
    require(SOURCE, back);
    EVENTUALLY(lists(SOURCE, "/subjects", "[\"uncopied\"]"));
    assert_true(lists(SOURCE, "/subjects?deleted=true", "[\"later\",\"uncopied\"]"));
    assert_false(resolves(SOURCE, id, "secret"));
}

TEST(deletion_of_the_last_subject_is_copied_and_is_no_blocker)
{
    begin_with(23, 1);
    must_register(SOURCE, "only", "text");
    publish(SOURCE);
    start_copying();
    delete_permanently(SOURCE, "only");
    publish(SOURCE);
    EVENTUALLY(lists(TARGET, "/subjects", "[]"));
    assert_false(contains(compare(), "blocker"));
}

/* After a failover, producers register again what the standby had not copied. */
TEST(way_back_replaces_a_referenced_version_only_with_an_equal_one)
{
    begin_with(21, 1);
    must_register(TARGET, "same", "base");
    rest(TARGET, "POST", "/subjects/a/versions", referring_body("first", "same"));
    must_register(TARGET, "other", "mine");
    rest(TARGET, "POST", "/subjects/b/versions", referring_body("second", "other"));
    scripted_registry_add("same", 1, 101, "base");
    refer(scripted_registry_add("a", 1, 102, "first"), "same");
    scripted_registry_add("other", 1, 103, "theirs");
    struct alter_mirror_request q = creation_with_registry(SOURCE);
    q.is_reverse = true;
    require(TARGET, q);
    EVENTUALLY(describe()->schemas != NULL);
    assert_true(resolves(TARGET, 101, "base") && resolves(TARGET, 102, "first"));
    assert_true(resolves(TARGET, 1, "base") && resolves(TARGET, 2, "first"));
    expect_words(text_of(describe()->schemas), "3 here, where schema 4 refers to it");
    expect_words(rest_get(TARGET, "/subjects/other/versions/1"), "mine");
}

TEST(promotion_skips_the_ids_that_a_flotilla_source_has_skipped)
{
    begin_with(11, 1);
    scripted_registry_add("a", 1, 1, "only");
    scripted_registry_respond("/flotilla/next-id", "{\"nextId\":10001}");
    start_copying();
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    EVENTUALLY(has_ended(TARGET));
    assert_int_equal(must_register(TARGET, "b", "new"), 10000 + PROMOTION_ID_GAP);
}

TEST(producer_keeps_the_id_of_a_schema_that_the_source_has_rewritten)
{
    begin_with(31, 1);
    json_object_set_new(scripted_registry_add("a", 1, 7, "old"), "metadata",
                        json_pack("{s:{s:s}}", "properties", "owner", "shop"));
    scripted_registry_add("a", 2, 8, "new");
    scripted_registry_add("a", 3, 9, "invalid");
    start_copying();
    assert_int_equal(try_register(TARGET, "a", "old"), 7);
    assert_int_equal(try_register(TARGET, "a", "new dropped=option"), 8);
    assert_int_equal(try_register(TARGET, "a", "other"), 0);
}

TEST(aliases_and_the_restriction_follow_the_source)
{
    begin_with(32, 1);
    must_register(TARGET, "taken", "mine");
    json_t *row = scripted_registry_add("a", 1, 7, "theirs");
    json_object_set_new(row, "aliases", json_pack("[s, s, s]", "kept", "old/name", "taken"));
    scripted_registry_respond("/flotilla/next-id", "{\"clusterId\":\"other\"}");
    scripted_registry_respond("/config", "{\"restrictRegistration\":true}");
    expect_words(compare(), "difference: subject kept: the setting alias");
    expect_words(start_copying(), "blocker: subject taken: it is an alias at the source");
    assert_int_equal(try_register(TARGET, "old%2Fname", "theirs"), 7);
    expect_words(rest_get(TARGET, "/config"), "\"restrictRegistration\":true");
    json_object_set_new(row, "aliases", json_pack("[s]", "kept"));
    EVENTUALLY(!has_versions("old%2Fname", "[1]"));
    assert_true(has_versions("kept", "[1]"));
    assert_false(contains(compare(), "alias"));
}

TEST(dry_run_names_what_would_stop_a_client)
{
    begin_with(33, 1);
    json_object_set_new(scripted_registry_add("p", 1, 1, "invalid"), "schemaType",
                        json_string("PROTOBUF"));
    expect_words(compare(), "blocker: subject p, version 1: consumers that ask for a descriptor");
    scripted_registry_respond("/v1/metadata/version", "{\"version\":\"7.5.3\"}");
    expect_words(compare(), "lists its aliases only from release 7.7");
    scripted_registry_respond("/v1/metadata/version", "{\"version\":\"8.2.0\"}");
    json_t *row = scripted_registry_add("shared", 1, 2, "text");
    json_object_set_new(row, "associations",
                        json_pack("[{s:s, s:s}]", "resourceName", "orders", "associationType",
                                  "value"));
    expect_words(compare(), "make orders-value an alias of it");
    json_object_set_new(row, "aliases", json_pack("[s]", "orders-value"));
    assert_false(contains(compare(), "associations"));
}

TEST_FIXTURE(NULL, mirror_story_end)
