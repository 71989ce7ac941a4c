#include "common/cloud/aws_credentials.h"
#include "tests/lib/c/test.h"

static struct aws_credentials c;

TEST(files_are_read_as_people_write_them)
{
    static const char *const texts[] = {
        "aws_access_key_id = id\naws_secret_access_key = a/b=",
        "# comment\r\n[production]\r\nregion=x\r\naws_access_key_id=id\r\naws_secret_access_key=a/b=\r\n",
        "export AWS_ACCESS_KEY_ID='id'\nexport AWS_SECRET_ACCESS_KEY=\"a/b=\"\n",
        "[default]\naws_access_key_id=id\naws_secret_access_key=a/b=\n[b]\naws_session_token=other\n",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_true(aws_credentials_parse(slice_of_text(texts[i]), &c, NULL));
        assert_string_equal(c.access_key_id, "id");
        assert_string_equal(c.secret_access_key, "a/b=");
        assert_string_equal(c.session_token, "");
    }
}

TEST(errors_name_the_cause_and_no_value)
{
    static const char *const cases[][2] = {
        { "hunter2:hunter2\n", "no line `aws_access_key_id" },
        { "aws_access_key_id = hunter2\n", "no line `aws_secret_access_key" },
        { "aws_secret_access_key = hunter2 # old\n", "without spaces" },
        { "[a]\naws_access_key_id=hunter2\naws_secret_access_key=hunter2\n[b]\n",
          "only [default]" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct err err;
        assert_false(aws_credentials_parse(slice_of_text(cases[i][0]), &c, &err));
        assert_non_null(strstr(err.text, cases[i][1]));
        assert_null(strstr(err.text, "hunter2"));
    }
}

TEST(stores_message_loses_credentials_and_control_characters)
{
    char line[100];
    c = (struct aws_credentials){ "AKID", "secretsecret", "a-very-long-token" };
    aws_credentials_redact(&c, "\"AKID\"\n\x1b secretsecret\xff a-very-long", line, sizeof line);
    assert_string_equal(line, "'[redacted]'   [redacted]? [redacted]");
}

TEST(secret_is_redacted_although_the_server_has_escaped_it)
{
    c = (struct aws_credentials){ .secret_access_key = "abc8Q~TOP",
                                  .session_token = "a\\cdefghijkl" };
    char line[64];
    aws_credentials_redact(&c, "abc8Q%7eTOP a\\\\cdefghijkl", line, sizeof line);
    assert_string_equal(line, "[redacted] a\\[redacted]");
}
