#include <dlfcn.h>
#include <locale.h>
#include <stdlib.h>

#include "controller/cli/format/show.h"
#include "tests/lib/c/test.h"

static const struct column columns[] = {
    { "NAME", "name", COLUMN_TEXT },      { "N", "n", COLUMN_NUMBER },
    { "WORDS", "words", COLUMN_PROSE },   { "LIST", "list", COLUMN_TEXT },
    { "SILENT", "silent", COLUMN_PROSE }, { 0 },
};

TEST(a_table_shows_chosen_keys_and_leaves_out_silent_columns)
{
    json_t *rows = json_pack("[{s:s, s:i, s:n, s:[i,i,i], s:s}, {s:s, s:i, s:s, s:[]}, {s:b}]",
                             "name", "a", "n", 1, "words", "list", 1, 2, 3, "silent", "", "name",
                             "long name", "n", 1000, "words", "two words", "list", "name", 1);
    assert_non_null(rows);
    char *text = show_table(rows, columns);
    assert_string_equal(text, "NAME         N WORDS     LIST\n"
                              "a            1           1,2,3\n"
                              "long name 1000 two words -\n"
                              "yes          -           -\n");
    free(text);
    json_decref(rows);
}

static int locales_loaded;

locale_t newlocale(int mask, const char *name, locale_t base)
{
    typeof(newlocale) *real;
    *(void **)&real = dlsym(RTLD_NEXT, "newlocale");
    locales_loaded++;
    return real(mask, name, base);
}

static void expect_table_with(const char *name, const char *expected)
{
    json_t *rows = json_pack("[{s:s, s:i}, {s:s, s:i}]", "name", "a", "n", 1, "name", name, "n", 2);
    locales_loaded = 0;
    char *text = show_table(rows, columns);
    assert_string_equal(text, expected);
    free(text);
    json_decref(rows);
}

TEST(only_a_table_beyond_ascii_loads_a_locale)
{
    expect_table_with("b", "NAME N LIST\na    1 -\nb    2 -\n");
    assert_int_equal(locales_loaded, 0);
    expect_table_with("\u65e5\u672c\u8a9e", "NAME   N LIST\na      1 -\n\u65e5\u672c\u8a9e 2 -\n");
    assert_true(locales_loaded > 0);
}

TEST(a_table_without_rows_is_nothing)
{
    json_t *rows = json_array();
    char *text = show_table(rows, columns);
    assert_string_equal(text, "");
    free(text);
    json_decref(rows);
}

TEST(what_is_no_text_cannot_break_json)
{
    json_t *o = json_pack("{s:o, s:o, s:o, s:o}", "bad", show_text(slice_of("a\xff\n", 3)), "null",
                          show_text(SLICE_NULL), "none", show_id(-1), "zero",
                          show_uuid((struct uuid){ { 0 } }));
    char *text = show_json(o);
    assert_string_equal(text, "{\n  \"bad\": \"$'a\\\\xff\\\\x0a'\",\n  \"null\": null,\n"
                              "  \"none\": null,\n  \"zero\": null\n}\n");
    free(text);
    json_decref(o);
}

TEST(a_table_aligns_wide_characters_and_quotes_unprintable_ones)
{
    json_t *rows = json_pack("[{s:s, s:i}, {s:s, s:i}, {s:s, s:i, s:s}]", "name", "grüße", "n", 1,
                             "name", "日本", "n", 2, "name", "\n", "n", 3, "words", "a\033b");
    char *text = show_table(rows, columns);
    assert_string_equal(text, "NAME    N WORDS  LIST\n"
                              "grüße   1        -\n"
                              "日本    2        -\n"
                              "$'\\x0a' 3 a\\x1bb -\n");
    free(text);
    json_decref(rows);
}

TEST(a_table_ends_whatever_character_is_in_it)
{
    json_t *rows = json_array();
    size_t lines = 0;
    for (unsigned c = 0x800; c <= 0xffff; c += 7) {
        const uint8_t bytes[] = { 0xe0 | c >> 12, 0x80 | (c >> 6 & 63), 0x80 | (c & 63) };
        json_t *name = show_text(slice_of(bytes, sizeof bytes));
        json_array_append_new(rows, json_pack("{s:O, s:o}", "name", name, "words", name));
    }
    char *text = show_table(rows, columns);
    for (const char *at = text; *at != '\0'; at++) lines += *at == '\n';
    assert_int_equal(lines, 1 + json_array_size(rows));
    free(text);
    json_decref(rows);
}

TEST(bytes_are_told_in_units)
{
    static const struct {
        uint64_t bytes;
        const char *text;
    } rows[] = { { 0, "0 B" },        { 1023, "1023 B" },     { 1024, "1.0 KiB" },
                 { 1536, "1.5 KiB" }, { 10 << 20, "10 MiB" }, { UINT64_MAX, "16384 PiB" } };
    char text[16];
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(show_bytes(rows[i].bytes, text), rows[i].text);
}
