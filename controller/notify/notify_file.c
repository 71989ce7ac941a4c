#include "controller/notify/notify_file.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/edit_distance.h"
#include "common/base/utf8.h"
#include "common/config/document.h"
#include "common/config/url.h"
#include "common/env/small_file.h"
#include "controller/notify/alerts.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* The keys up to KEY_CA stand at the top, and those from KEY_PROXY on in a receiver. */
enum key {
    KEY_NAME,
    KEY_HEARTBEAT,
    KEY_RECEIVERS,
    KEY_PROXY,
    KEY_CA,
    KEY_FORMAT,
    KEY_URL,
    KEY_SECRET,
    KEY_URGENCY,
    KEY_EXCEPT,
    KEY_HEADER,
    KEY_OPEN,
    KEY_CLOSE,
};
static const char *const key_names[] = { "name",   "heartbeat", "receivers", "proxy",   "ca",
                                         "format", "url",       "secret",    "urgency", "except",
                                         "header", "open",      "close" };

enum location { FOR_THIS_MACHINE, FOR_ANOTHER_MACHINE };

struct parser {
    struct config_reader reader;
    struct env *env;
    const char *path;
    struct err *err;
    struct notify_file *file;
    enum location location;
    struct text settings; /* what the digest covers */
    struct config_mark receiver_marks[NOTIFY_RECEIVERS_MAX];
    /* Of the current key. Top-level keys set the heartbeat's fields, which the others inherit. */
    struct config_mark mark;
    enum key key;
    struct receiver *receiver;
};

#define FAIL(p, ...)                                                                               \
    (err_set((p)->err, __VA_ARGS__),                                                               \
     err_wrap((p)->err, "%s:%d:%d", (p)->path, (p)->mark.line, (p)->mark.column), false)

/* ---- keys ---- */

static bool find_key(struct parser *p, const char *word, enum key first, enum key last)
{
    struct text known = { 0 };
    const char *similar = NULL;
    for (p->key = first; p->key <= last; p->key++)
        if (strcmp(word, key_names[p->key]) == 0) return true;
    for (enum key k = first; k <= last; k++) {
        text_add(&known, "%s%s", k > first ? ", " : "", key_names[k]);
        if (edit_distance(word, key_names[k]) <= (strlen(key_names[k]) + 2) / 3)
            similar = key_names[k];
    }
    if (similar != NULL)
        (void)FAIL(p, "unknown key; did you mean `%s`?", similar);
    else
        (void)FAIL(p, "unknown key, or no space after its colon; the keys here are %s", known.at);
    text_close(&known);
    return false;
}

static bool find_receiver(struct parser *p, struct slice name)
{
    struct notify_file *f = p->file;
    for (p->receiver = f->receivers; p->receiver < f->receivers + f->receivers_n; p->receiver++)
        if (slice_equal_text(name, p->receiver->name)) return true;
    const char *text = arena_text(&f->arena, name);
    if (name.n == 0 || name.n > NOTIFY_NAME_BYTES_MAX || strspn(text, NAME_CHARACTERS) != name.n ||
        strcmp(text, NOTIFY_HEARTBEAT) == 0)
        return FAIL(p, "a receiver's name has up to %d letters, digits, - and _, and is not %s",
                    NOTIFY_NAME_BYTES_MAX, NOTIFY_HEARTBEAT);
    if (f->receivers_n == NOTIFY_RECEIVERS_MAX)
        return FAIL(p, "there can be at most %d receivers", NOTIFY_RECEIVERS_MAX);
    p->receiver_marks[f->receivers_n++] = p->mark;
    *p->receiver = (struct receiver){ .name = text, .urgency = PROBLEM_URGENCY_TICKET };
    return true;
}

static enum config_shape on_key(struct config_reader *r, const char *path, struct config_mark mark)
{
    struct parser *p = CONTAINER_OF(r, struct parser, reader);
    text_add(&p->settings, "%s:\n", path);
    struct slice rest = slice_of_text(path);
    p->mark = mark;
    p->receiver = &p->file->heartbeat;
    p->file->states_receivers |= strncmp(path, "receivers", strlen("receivers")) == 0;
    if (!slice_take_prefix(&rest, "receivers.")) {
        if (!find_key(p, path, KEY_NAME, KEY_CA)) return CONFIG_SHAPE_REFUSED;
        return p->key == KEY_RECEIVERS ? CONFIG_SHAPE_SECTION : CONFIG_SHAPE_VALUE;
    }
    struct slice name = slice_take(&rest, strcspn((const char *)rest.at, "."));
    size_t known_n = p->file->receivers_n;
    if (!find_receiver(p, name)) return CONFIG_SHAPE_REFUSED;
    if (rest.n == 0) return CONFIG_SHAPE_SECTION;
    if (!find_key(p, (const char *)rest.at + 1, KEY_PROXY, KEY_CLOSE)) {
        if (p->file->receivers_n > known_n) /* the dot is in the key itself */
            (void)FAIL(p, "a receiver's name cannot contain a dot, or the key after it is unknown");
        return CONFIG_SHAPE_REFUSED;
    }
    return p->key == KEY_EXCEPT ? CONFIG_SHAPE_LIST : CONFIG_SHAPE_VALUE;
}

/* ---- values ---- */

static bool set_format(struct parser *p, const char *name)
{
    struct text known = { 0 };
    for (const struct notify_format *f = notify_formats; f->name != NULL; f++) {
        if (slice_equal_any_case(slice_of_text(name), f->name)) p->receiver->format = f;
        text_add(&known, "%s%s", f > notify_formats ? ", " : "", f->name);
    }
    bool is_known = p->receiver->format != NULL || FAIL(p, "`format` must be one of %s", known.at);
    text_close(&known);
    return is_known;
}

static bool set_cas(struct parser *p, const char *path)
{
    if (p->location == FOR_ANOTHER_MACHINE) return true;
    struct small_file pem;
    enum status s = small_file_read(p->env, path, SMALL_FILE_PUBLIC, &pem, NULL);
    if (s != STATUS_OK)
        return FAIL(p, "cannot read the file that `ca` names: %s", env_failure_reason(p->env, s));
    p->receiver->cas = arena_text(&p->file->arena, slice_of_text(pem.text));
    text_put(&p->settings, pem.text);
    small_file_close(&pem);
    return strstr(p->receiver->cas, "-----BEGIN CERTIFICATE-----") != NULL ||
           FAIL(p, "the file that `ca` names has no PEM certificate");
}

static bool set_name(struct parser *p, struct slice name)
{
    struct text plain = { 0 };
    if (name.n > NOTIFY_NAME_BYTES_MAX)
        return FAIL(p, "`name` can have at most %d bytes", NOTIFY_NAME_BYTES_MAX);
    alerts_add_plain(&plain, name, name.n);
    p->file->cluster_name = arena_text(&p->file->arena, slice_of_text(plain.at));
    text_close(&plain);
    return true;
}

static bool set_url(struct parser *p, const char *url)
{
    /* An empty path before a query means "/" (RFC 3986). */
    const char *host = strstr(url, "://");
    const char *rest = host != NULL ? strpbrk(host + strlen("://"), "/?") : NULL;
    if (rest != NULL && *rest == '?')
        url = arena_printf(&p->file->arena, "%.*s/%s", (int)(rest - url), url, rest);
    p->receiver->url = url;
    return config_url_parse(slice_of_text(url), &(struct config_url){ 0 }) ||
           FAIL(p, "`%s` must be http[s]://HOST[:PORT][/PATH], without spaces or a login",
                key_names[p->key]);
}

static bool on_scalar(struct config_reader *reader, const struct config_scalar *s)
{
    struct parser *p = CONTAINER_OF(reader, struct parser, reader);
    struct receiver *r = p->receiver;
    struct slice value = slice_trim(s->text);
    const char *text = arena_text(&p->file->arena, value);
    p->mark = s->mark;
    text_add(&p->settings, "%s\n", text);
    if (value.n == 0 || (p->key < KEY_OPEN && !utf8_is_printable(value)))
        return FAIL(p, "`%s` must be one line of text, and not empty", key_names[p->key]);
    if (p->key < KEY_HEADER && strstr(text, "${") != NULL)
        return FAIL(p,
                    "`%s` takes no ${placeholder} or environment variable; write the value itself",
                    key_names[p->key]);
    switch (p->key) {
    case KEY_NAME: return set_name(p, value);
    case KEY_HEARTBEAT:
    case KEY_URL: return set_url(p, text);
    case KEY_PROXY:
        r->proxy = text;
        return config_url_is_proxy(text) || FAIL(p, "`proxy` must be " CONFIG_PROXY_FORM);
    case KEY_CA: return set_cas(p, text);
    case KEY_FORMAT: return set_format(p, text);
    case KEY_URGENCY:
        if (slice_equal_any_case(value, "page")) r->urgency = PROBLEM_URGENCY_PAGE;
        return r->urgency == PROBLEM_URGENCY_PAGE || slice_equal_any_case(value, "ticket") ||
               FAIL(p, "`urgency` must be page or ticket");
    case KEY_EXCEPT:
        if (problem_code_of(value) == PROBLEM_CODES)
            return FAIL(p, "`except` is a list [a, b] of codes of flotilla cluster problem-codes");
        r->skips[problem_code_of(value)] = true;
        return true;
    case KEY_HEADER:
        r->header = text;
        return (text[0] != ':' && text[strspn(text, NAME_CHARACTERS)] == ':') ||
               FAIL(p, "`header` must be \"Name: value\"");
    case KEY_SECRET: r->secret = text; return true;
    case KEY_OPEN: r->open = text; return true;
    case KEY_CLOSE: r->close = text; return true;
    case KEY_RECEIVERS: break;
    }
    UNREACHABLE();
}

static bool on_list_end(struct config_reader *r)
{
    return true;
}

static void on_fault(struct config_reader *r, const char *path, struct config_mark mark,
                     const char *what)
{
    struct parser *p = CONTAINER_OF(r, struct parser, reader);
    p->mark = mark;
    if (p->key >= KEY_OPEN && strcmp(what, CONFIG_NO_SINGLE_VALUE) == 0)
        what = "`open` and `close` are JSON in quotes, as in '{\"text\": \"${title}\"}'";
    (void)FAIL(p, "%s", what);
}

/* ---- the file ---- */

static bool complete_receiver(struct parser *p, struct receiver *r)
{
    if (r->format == NULL) return FAIL(p, "receiver %s needs `format`", r->name);
    if (r->url == NULL) r->url = r->format->url;
    if (r->url == NULL) return FAIL(p, "receiver %s needs `url`", r->name);
    if (r->header == NULL && r->secret != NULL) r->header = r->format->header;
    if (r->open == NULL) r->open = r->format->open;
    if (r->close == NULL) r->close = r->format->close;
    if (r->proxy == NULL) r->proxy = p->file->heartbeat.proxy;
    if (r->cas == NULL) r->cas = p->file->heartbeat.cas;
    for (int closes = 0; closes < 2; closes++) {
        struct notify_message m = { .code = "", .text = "", .closes = closes };
        struct notify_rendered rendered;
        struct err why;
        if (!notify_render(r, &m, &rendered, &why))
            return FAIL(p, "receiver %s %s", r->name, why.text);
        notify_rendered_close(&rendered);
    }
    return true;
}

static struct notify_file *parse(struct env *env, const char *path, enum location location,
                                 struct err *err)
{
    struct small_file content;
    if (small_file_read(env, path, SMALL_FILE_SECRET, &content, err) != STATUS_OK) return NULL;
    struct notify_file *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    arena_init(&f->arena, SIZE_MAX);
    f->heartbeat = (struct receiver){ .name = NOTIFY_HEARTBEAT, .proxy = "", .cas = "" };
    struct parser p = { { on_key, on_scalar, on_list_end, on_fault },
                        env,
                        path,
                        err,
                        .file = f,
                        .location = location };
    bool is_valid = config_document_walk(slice_of(content.text, content.size_bytes), &p.reader);
    for (size_t i = 0; is_valid && i < f->receivers_n; i++) {
        p.mark = p.receiver_marks[i];
        is_valid = complete_receiver(&p, &f->receivers[i]);
    }
    sha256_of(slice_of(p.settings.at, p.settings.n), f->digest);
    text_close(&p.settings);
    small_file_close(&content);
    if (is_valid) return f;
    notify_file_free(f);
    return NULL;
}

struct notify_file *notify_file_read(struct env *env, const char *path, struct err *err)
{
    return parse(env, path, FOR_THIS_MACHINE, err);
}

bool notify_file_check(struct env *env, const char *path, struct err *err)
{
    struct notify_file *f = parse(env, path, FOR_ANOTHER_MACHINE, err);
    bool is_valid = f != NULL;
    notify_file_free(f);
    return is_valid;
}

void notify_file_free(struct notify_file *f)
{
    if (f != NULL) arena_close(&f->arena);
    free(f);
}

/* ---- in a job ---- */

/* It owns all that it uses, so a canceled one can outlive its starter. */
struct notify_job {
    struct env_job job;
    struct env *env;
    struct notify_load *load; /* NULL once it is canceled */
    struct notify_file *file;
    struct err err;
    char path[];
};

static void work(struct env_job *job)
{
    struct notify_job *j = CONTAINER_OF(job, struct notify_job, job);
    j->file = notify_file_read(j->env, j->path, &j->err);
}

static void keep_receivers(struct notify_job *j)
{
    if (j->file->states_receivers || !j->load->had_receivers) {
        j->load->had_receivers = j->file->receivers_n > 0;
        return;
    }
    err_set(&j->err, "%s: " NOTIFY_NO_RECEIVER, j->path);
    notify_file_free(j->file);
    j->file = NULL;
}

static void done(struct env_job *job)
{
    struct notify_job *j = CONTAINER_OF(job, struct notify_job, job);
    if (j->load != NULL) {
        if (j->file != NULL) keep_receivers(j);
        j->load->job = NULL;
        j->load->cb(j->load, j->file, j->err.text);
    } else {
        notify_file_free(j->file);
    }
    free(j);
}

void notify_load_start(struct notify_load *load, struct env *env, const char *path)
{
    ASSERT(load->job == NULL);
    size_t path_size = strlen(path) + 1;
    struct notify_job *j = load->job = malloc(sizeof *j + path_size);
    ASSERT(j != NULL);
    *j = (struct notify_job){ .env = env, .load = load };
    memcpy(j->path, path, path_size);
    env_spawn(env, &j->job, ENV_JOB_OTHER, work, done);
}

void notify_load_cancel(struct notify_load *load)
{
    if (load->job != NULL) load->job->load = NULL;
    load->job = NULL;
}
