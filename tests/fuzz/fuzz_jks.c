/* links: tls */
/* Java keystores. Without a store password the digest is not checked, so a changed input still reaches
 * the certificates and the key. The keys of the corpus have the password "secret". */
#include "common/base/assert.h"
#include "common/tls/jks.h"
#include "common/tls/pem_text.h"

static void convert(const struct keystore *store, enum keystore_part part)
{
    struct small_file pem;
    struct pem_block block;
    struct err err = { { 0 } };
    if (!jks_to_pem(store, part, &pem, &err)) {
        ASSERT(err.text[0] != '\0');
        return;
    }
    struct pem_scanner scanner = { .text = slice_of(pem.text, pem.size_bytes) };
    ASSERT(pem_next_block(&scanner, &block, NULL) == STATUS_OK);
    small_file_close(&pem);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct keystore store = { .content = slice_of(data, size),
                              .name = "store.jks",
                              .key_password = "secret" };
    if (!jks_is_store(store.content)) return 0;
    for (enum keystore_part part = KEYSTORE_TRUSTED; part <= KEYSTORE_KEY; part++)
        convert(&store, part);
    store.password = "secret";
    convert(&store, KEYSTORE_KEY);
    return 0;
}
