/* links: broker_sqs cloud */
/* The input as a request of the Query protocol, whose object must be valid JSON; as text in a response,
 * which an XML parser must read back; and as a list of tags, which must survive a change. */
#include <expat.h>
#include <stdlib.h>

#include "broker/sqs/sqs_form.h"
#include "broker/sqs/sqs_printer.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"
#include "common/config/queue_tags.h"

static void check_form(typeof(sqs_form_parse) *parse, struct slice input, struct arena *a)
{
    struct sqs_error e = { .code = SQS_OK };
    json_t *in = parse(SLICE_NULL, input, a, &e);
    ASSERT((in != NULL) == (e.code == SQS_OK));
    if (in == NULL) return;
    char *text = json_dumps(in, 0);
    ASSERT(text != NULL);
    json_t *again = json_loads(text, JSON_ALLOW_NUL, NULL);
    ASSERT(json_equal(in, again));
    json_decref(again);
    free(text);
    json_decref(in);
}

struct reading {
    struct slice rest; /* of the expected text */
    bool is_equal;
    int elements;
};

static void on_element(void *arg, const char *name, const char **attributes)
{
    ((struct reading *)arg)->elements++;
}

static void on_text(void *arg, const char *text, int length)
{
    struct reading *r = arg;
    size_t n = (size_t)length;
    r->is_equal = r->is_equal && n <= r->rest.n && memcmp(text, r->rest.at, n) == 0;
    if (r->is_equal) r->rest = slice_of(r->rest.at + n, r->rest.n - n);
}

static void check_xml(struct slice input)
{
    struct reading r = { .rest = input, .is_equal = true };
    size_t size_bytes;
    json_t *out = json_pack("{s:o}", "Body", json_stringn_nocheck((const char *)input.at, input.n));
    char *text = sqs_print_xml("Response", "", out, &size_bytes);
    XML_Parser parser = XML_ParserCreate(NULL);
    XML_SetUserData(parser, &r);
    XML_SetStartElementHandler(parser, on_element);
    XML_SetCharacterDataHandler(parser, on_text);
    ASSERT(XML_Parse(parser, text, (int)size_bytes, 1) == XML_STATUS_OK && r.elements == 2);
    ASSERT((r.is_equal && r.rest.n == 0) == sqs_text_is_valid(input));
    XML_ParserFree(parser);
    free(text);
    json_decref(out);
}

static void check_tags(struct slice input, struct arena *a)
{
    struct slice tags = queue_tags_change(SLICE_NULL, TOPIC_LIST_APPEND, input, a, NULL);
    ASSERT(slice_is_null(tags) != queue_tags_check(input, NULL));
    if (slice_is_null(tags)) return;
    ASSERT(slice_equal(queue_tags_change(tags, TOPIC_LIST_APPEND, input, a, NULL), input));
    ASSERT(slice_equal(queue_tags_change(tags, TOPIC_LIST_SUBTRACT, SLICE_NULL, a, NULL), input));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct slice input = size > 0 ? slice_of(data, size) : slice_of("", 0);
    arena_init(&a, SIZE_MAX);
    check_form(sqs_form_parse, input, &a);
    check_form(sns_form_parse, input, &a);
    check_xml(input);
    check_tags(input, &a);
    arena_close(&a);
    return 0;
}
