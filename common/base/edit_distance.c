#include "common/base/edit_distance.h"

#include <stdint.h>
#include <string.h>

size_t edit_distance(const char *a, const char *b)
{
    size_t a_n = strnlen(a, EDIT_DISTANCE_BYTES_MAX), b_n = strnlen(b, EDIT_DISTANCE_BYTES_MAX);
    uint8_t d[EDIT_DISTANCE_BYTES_MAX + 1][EDIT_DISTANCE_BYTES_MAX + 1];
    for (size_t i = 0; i <= a_n; i++) {
        for (size_t j = 0; j <= b_n; j++) {
            d[i][j] =
                (uint8_t)(i == 0 || j == 0 ? i + j
                                           : d[i - 1][j - 1] + (size_t)(a[i - 1] != b[j - 1]));
            if (i > 0 && d[i - 1][j] < d[i][j]) d[i][j] = d[i - 1][j] + 1;
            if (j > 0 && d[i][j - 1] < d[i][j]) d[i][j] = d[i][j - 1] + 1;
            bool is_swap = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
            if (is_swap && d[i - 2][j - 2] < d[i][j]) d[i][j] = d[i - 2][j - 2] + 1;
        }
    }
    return d[a_n][b_n];
}
