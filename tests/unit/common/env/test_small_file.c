#include "common/env/small_file.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

static enum status read_back(struct fixture *f, struct slice content, struct small_file *out,
                             struct err *err)
{
    int fd = open(fixture_path(f, "file"), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, content.at, content.n), content.n);
    close(fd);
    return small_file_read(f->env, f->path, SMALL_FILE_SECRET, out, err);
}

static void assert_reads_as(struct fixture *f, struct slice content, struct slice expected)
{
    struct small_file file;
    assert_int_equal(read_back(f, content, &file, NULL), STATUS_OK);
    assert_int_equal(file.size_bytes, expected.n);
    assert_memory_equal(file.text, expected.at, expected.n + 1);
    small_file_close(&file);
}

TEST(every_way_of_saving_text_gives_utf8_with_line_feeds)
{
    const struct slice saved[] = {
        BYTES("ab\nü€😀\n"),
        BYTES("ab\r\nü€😀\r\n"),
        BYTES("ab\r\r\nü€😀\r\r\n"),
        BYTES("ab\rü€😀\r"),
        BYTES("\357\273\277ab\r\n\357\273\277ü€😀\r\n"),
        BYTES("\377\376a\0b\0\r\0\n\0\xfc\0\xac\x20\x3d\xd8\0\xde\r\0\n\0"),
        BYTES("\376\377\0a\0b\0\n\0\xfc\x20\xac\xd8\x3d\xde\0\0\n"),
        BYTES("\377\376\0\0a\0\0\0b\0\0\0\n\0\0\0\xfc\0\0\0\xac\x20\0\0\0\xf6\1\0\n\0\0\0"),
    };
    for (size_t i = 0; i < sizeof saved / sizeof *saved; i++)
        assert_reads_as(*state, saved[i], saved[0]);
    assert_reads_as(*state, BYTES(""), BYTES(""));
    assert_reads_as(*state, BYTES(" a\rb \n"), BYTES(" a\rb \n"));
}

TEST(a_binary_file_is_unchanged_where_it_is_allowed)
{
    struct fixture *f = *state;
    struct slice der = BYTES("\x30\x82\r\n\x02\x01\r"), jks = BYTES("\xfe\xed\xfe\xed\0\0\0\2\r\n");
    struct small_file file;
    assert_reads_as(f, der, der);
    assert_int_equal(read_back(f, jks, &file, NULL), STATUS_MALFORMED);
    assert_int_equal(small_file_read_any(f->env, f->path, SMALL_FILE_SECRET, &file, NULL),
                     STATUS_OK);
    assert_true(slice_equal(slice_of(file.text, file.size_bytes), jks));
    small_file_close(&file);
    /* As a backup key, these bytes would silently make another key than their text. */
    (void)read_back(f, BYTES("a\0b\0"), &file, NULL);
    assert_int_equal(small_file_read_any(f->env, f->path, SMALL_FILE_SECRET, &file, NULL),
                     STATUS_MALFORMED);
}

TEST(unmarked_and_broken_utf16_are_refused_by_name)
{
    const struct {
        struct slice content;
        const char *error;
    } cases[] = {
        { BYTES("a\0b\0\n\0"), "file is UTF-16 without a byte order mark" },
        { BYTES("\0a\0b\0\n"), "file is UTF-16 without a byte order mark" },
        { BYTES("\x3f\4\x30\4\n\0"), "UTF-16 without a byte order mark" },
        { BYTES("\377\376\0\0\0\0\x11\0"), "not valid UTF-16 or UTF-32" },
        { BYTES("\377\376a\0b"), "not valid UTF-16" },
        { BYTES("\377\376\x3d\xd8"), "not valid UTF-16" },
        { BYTES("\377\376\x3d\xd8z\0"), "not valid UTF-16" },
        { BYTES("\377\376\x01\xde"), "not valid UTF-16" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct small_file file;
        struct err err;
        assert_int_equal(read_back(*state, cases[i].content, &file, &err), STATUS_MALFORMED);
        assert_non_null(strstr(err.text, cases[i].error));
        assert_null(file.text);
    }
}

TEST(a_pipe_gives_the_same_content_each_time)
{
    int ends[2];
    char path[32];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "secret\r\n", 8), 8);
    close(ends[1]);
    snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
    for (int i = 0; i < 2; i++) {
        struct small_file file;
        assert_int_equal(small_file_read(env_uv_files(), path, SMALL_FILE_SECRET, &file, NULL),
                         STATUS_OK);
        assert_string_equal(file.text, "secret\n");
        small_file_close(&file);
    }
    close(ends[0]);
}

TEST(an_endless_stream_is_refused_at_the_limit)
{
    struct small_file file;
    struct err err;
    assert_int_equal(small_file_read(env_uv_files(), "/dev/zero", SMALL_FILE_PUBLIC, &file, &err),
                     STATUS_TOO_BIG);
    assert_string_equal(err.text, "/dev/zero is larger than the limit of 1 MiB");
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
