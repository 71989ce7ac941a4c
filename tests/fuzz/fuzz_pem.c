/* links: tls */
/* Fuzzes the search for PEM blocks in a file. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/pem_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct pem_scanner scanner = { .text = slice_of(data, size) };
    struct pem_block block;
    while (pem_next_block(&scanner, &block, NULL) == STATUS_OK) {
        uint8_t *der = malloc(block.body.n + 1);
        ASSERT(der != NULL && scanner.position <= size);
        ASSERT(pem_block_decode(&block, der) <= block.body.n);
        free(der);
    }
    return 0;
}
