/* flotilla-schema-helper serves the requests of helper_protocol.h until its input ends. It confines
 * itself first, so that a hostile schema or record can only end this process. */
#include <jansson.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "controller/decode/clock.h"
#include "controller/decode/helper/loaded_schema.h"
#include "controller/decode/helper/protobuf_shim.h"
#include "controller/decode/helper/registry_requests.h"
#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

struct helper {
    struct loaded_schema slots[HELPER_SCHEMAS_MAX];
    ARRAY_OF(uint8_t) request;
    struct printer text, results;
    FILE *out;
};

/* The address space that the libraries take does not count towards the limit. */
static rlim_t mapped_bytes(void)
{
    char pages[32] = "";
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL) return 0;
    bool is_read = fgets(pages, sizeof pages, file) != NULL;
    fclose(file);
    return is_read ? strtoull(pages, NULL, 10) * (rlim_t)sysconf(_SC_PAGESIZE) : 0;
}

/* A lower limit that was inherited stays. */
static void lower_limit(int resource, rlim_t value)
{
    struct rlimit limit;
    int failed = getrlimit(resource, &limit);
    if (value < limit.rlim_cur) limit.rlim_cur = value;
    limit.rlim_max = limit.rlim_cur;
    failed |= setrlimit(resource, &limit);
    ASSERT(failed == 0);
}

/* If the machine runs out of memory, the kernel should end this process rather than a server. */
static void volunteer_for_oom_kill(void)
{
    FILE *file = fopen("/proc/self/oom_score_adj", "we");
    if (file == NULL) return;
    fputs("1000", file);
    fclose(file);
}

/* jansson reports a failed allocation like a missing value, which could pass for a result. */
static void *allocate_or_exit(size_t size_bytes)
{
    void *memory = malloc(size_bytes);
    if (memory == NULL) _exit(HELPER_EXIT_NO_MEMORY);
    return memory;
}

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#include <sys/mman.h>

/* ASan ignores the new-handler, and deadlocks when its report of the failure needs memory too. */
void __asan_on_error(void)
{
    if (strcmp(__asan_get_report_description(), "out-of-memory") == 0) _exit(HELPER_EXIT_NO_MEMORY);
}

/* With even less memory left, ASan dies before it can begin that report. */
static void exit_if_exhausted(void)
{
    if (mmap(NULL, 1 << 20, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED)
        _exit(HELPER_EXIT_NO_MEMORY);
}

__attribute__((constructor)) static void watch_sanitizer(void)
{
    __sanitizer_set_death_callback(exit_if_exhausted);
}
#endif

/* Afterwards the process cannot open a file or a socket, start a process, or dump core. */
static void confine(void)
{
    volunteer_for_oom_kill();
    protobuf_shim_exit_without_memory(HELPER_EXIT_NO_MEMORY);
    json_set_alloc_funcs(allocate_or_exit, free);
    json_object_seed(0); /* it reads /dev/urandom */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
    lower_limit(RLIMIT_AS, mapped_bytes() + HELPER_MEMORY_BYTES_MAX);
    lower_limit(RLIMIT_NOFILE, 0);
    lower_limit(RLIMIT_NPROC, 0);
    lower_limit(RLIMIT_CORE, 0);
}

/* SIGPROF ends the process when the time is used up. */
static void restart_cpu_timer(void)
{
    struct itimerval timer = { .it_value = { .tv_sec = HELPER_CPU_MS_MAX / 1000 } };
    setitimer(ITIMER_PROF, &timer, NULL);
}

static bool receive(struct helper *h)
{
    uint8_t size[4];
    if (fread(size, sizeof size, 1, stdin) != 1) return false;
    h->request.n = scalar_unsigned(slice_of(size, sizeof size));
    ARRAY_RESERVE(&h->request, h->request.n);
    return fread(h->request.at, h->request.n, 1, stdin) == 1;
}

static void add_result(struct helper *h, enum helper_response response, struct slice text)
{
    uint8_t head[5] = { [4] = (uint8_t)response };
    scalar_store(1 + text.n, head, 4);
    print_raw(&h->results, slice_of(head, sizeof head));
    print_raw(&h->results, text);
}

static bool respond(struct helper *h)
{
    uint8_t size[4];
    struct slice results = printer_text(&h->results);
    scalar_store(results.n, size, sizeof size);
    fwrite(size, 1, sizeof size, h->out);
    fwrite(results.at, 1, results.n, h->out);
    return fflush(h->out) == 0;
}

static bool decode(struct helper *h, struct loaded_schema *schema, struct slice payload,
                   struct err *err)
{
    if (!loaded_schema_decode(schema, payload, &h->text, err)) return false;
    if (schema->type_name != NULL) {
        print_char(&h->text, '\n');
        print_raw(&h->text, slice_of_text(schema->type_name));
    }
    return true;
}

static bool load_schema(struct helper *h, enum helper_request request, struct loaded_schema *schema,
                        struct slice files, struct err *err)
{
    if (!loaded_schema_parse(schema, request, files, err)) return false;
    if (loaded_schema_has_choices(schema)) print_raw(&h->text, slice_of_text(HELPER_HAS_CHOICES));
    return true;
}

static bool handle(struct helper *h, enum helper_request request, struct loaded_schema *schema,
                   struct slice body, struct err *err)
{
    switch (request) {
    case HELPER_LOAD_AVRO:
    case HELPER_LOAD_JSON:
    case HELPER_LOAD_PROTOBUF: return load_schema(h, request, schema, body, err);
    case HELPER_DECODE: return decode(h, schema, body, err);
    case HELPER_ENCODE: return loaded_schema_encode(schema, body, &h->text, err);
    case HELPER_ENCODE_EDIT: return loaded_schema_encode_edit(schema, body, &h->text, err);
    case HELPER_SELECT_UNFRAMED: return loaded_schema_select_unframed(schema, body, err);
    case HELPER_DESCRIBE:
    case HELPER_COMPARE: return registry_request_serve(request, body, &h->text, err);
    default: _exit(HELPER_EXIT_USAGE);
    }
}

static void serve_call(struct helper *h, struct slice call)
{
    struct reader r = reader_of(call);
    enum helper_request request = read_uint8(&r);
    uint32_t slot = read_uint32(&r);
    struct slice body = read_rest(&r);
    struct err err;
    ASSERT(reader_ok(&r) && slot < HELPER_SCHEMAS_MAX);
    printer_reset(&h->text, DECODE_TEXT_BYTES_MAX);
    if (handle(h, request, &h->slots[slot], body, &err))
        add_result(h, HELPER_OK, printer_text(&h->text));
    else
        add_result(h, HELPER_REJECTED, slice_of_text(err.text));
}

/* Slow calls end the batch early, so that they do not use up the CPU time together. */
static bool serve(struct helper *h)
{
    struct reader calls = reader_of(slice_of(h->request.at, h->request.n));
    int64_t until_ms = monotonic_ms() + HELPER_BATCH_MS;
    restart_cpu_timer();
    printer_reset(&h->results, HELPER_RESPONSE_BYTES_MAX);
    do serve_call(h, read_bytes(&calls, WIRE_CLASSIC));
    while (reader_left(&calls) > 0 && printer_text(&h->results).n < HELPER_BATCH_RESULTS_BYTES &&
           monotonic_ms() < until_ms);
    return respond(h);
}

int main(int argc, char **argv)
{
    if (argc != 2 || strcmp(argv[1], HELPER_PROTOCOL) != 0) {
        fputs(HELPER_PROGRAM " decodes Avro and Protobuf records for flotilla and\n"
                             "flotilla-controller, which start it when they need it.\n",
              stderr);
        return HELPER_EXIT_USAGE;
    }
    struct helper h = { .out = fdopen(STDIN_FILENO, "w") };
    if (h.out == NULL) return HELPER_EXIT_USAGE;
    confine();
    while (receive(&h) && serve(&h)) continue;
    _exit(0); /* freeing the schemas would only take time */
}
