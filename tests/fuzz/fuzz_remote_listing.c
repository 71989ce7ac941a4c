/* links: remote */
/* The keys in a partition's listing, one on each line and without their prefix, and the chain that a
 * restore chooses from them. fuzz_s3_response.c has the XML around them. */
#include <string.h>

#include "common/remote/restore_chain.h"

static const struct remote_partition partition = { .partition = 1 };

static void add_key(struct restore_listing *listing, struct slice name)
{
    struct remote_key key;
    struct remote_key_text text = remote_key_prefix(partition);
    size_t used = strlen(text.text);
    if (!slice_to_text(name, text.text + used, sizeof text.text - used)) return;
    if (remote_key_parse(partition, text.text, &key) && key.kind == REMOTE_KEY_OBJECT)
        ASSERT(key.object.first_offset < key.object.end_offset &&
               key.object.end_offset <= INT64_MAX);
    restore_listing_add(listing, partition,
                        &(struct bucket_object){ text.text, .size_bytes = 1000 });
}

static void check_chain(const struct restore_chain *chain)
{
    uint64_t end_offset = chain->end_offset;
    for (size_t i = chain->objects.n; i-- > 0;) {
        const struct remote_object *o = &chain->objects.at[i];
        ASSERT(o->first_offset < end_offset && o->end_offset >= end_offset);
        end_offset = o->first_offset;
    }
    ASSERT(end_offset <= chain->first_offset && chain->first_offset <= chain->end_offset);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct restore_listing listing = { .objects.n = 0 };
    for (size_t begin = 0, i = 0; i < size; i++) {
        if (data[i] != '\n') continue;
        add_key(&listing, slice_of(data + begin, i - begin));
        begin = i + 1;
    }
    for (enum restore_gaps gaps = RESTORE_GAPS_SKIP_LISTED; gaps <= RESTORE_GAPS_SKIP_ALL; gaps++) {
        struct restore_chain chain = restore_chain_bridge(&listing, gaps);
        check_chain(&chain);
        restore_chain_close(&chain);
    }
    restore_listing_close(&listing);
    return 0;
}
