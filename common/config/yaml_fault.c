#include "common/config/yaml_fault.h"

#include <unictype.h>
#include <uniname.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"

struct config_mark yaml_fault_mark(yaml_mark_t mark)
{
    return (struct config_mark){ .line = (int)mark.line + 1, .column = (int)mark.column + 1 };
}

/* libyaml knows the place of a byte that is no text only as an offset. */
static struct config_mark mark_of_offset(struct slice text, size_t offset)
{
    struct config_mark mark = { .line = 1, .column = 1 };
    for (size_t i = 0; i < offset && i < text.n; i++) {
        bool starts_character = (text.at[i] & 0xc0) != 0x80;
        mark.column = text.at[i] == '\n' ? 1 : mark.column + starts_character;
        mark.line += text.at[i] == '\n';
    }
    return mark;
}

struct config_mark yaml_fault_describe(const yaml_parser_t *parser, struct slice text,
                                       struct err *what)
{
    ASSERT(parser->error != YAML_MEMORY_ERROR);
    bool is_encoding = parser->error == YAML_READER_ERROR;
    const char *advice =
        parser->error == YAML_SCANNER_ERROR ? "; write 'key: value', with a space" : "";
    err_set(what, "not valid YAML: %s%s", parser->problem,
            is_encoding ? "; save the file as plain UTF-8 text" : advice);
    return is_encoding ? mark_of_offset(text, parser->problem_offset)
                       : yaml_fault_mark(parser->problem_mark);
}

bool yaml_fault_is_hidden(uint32_t code_point)
{
    return code_point > 0x7f && (uc_is_general_category(code_point, UC_CATEGORY_Zs) ||
                                 uc_is_general_category(code_point, UC_CATEGORY_Cf));
}

void yaml_fault_add_hidden_cause(struct slice text, int line, struct err *what)
{
    uint32_t found = 0;
    int found_line = 0;
    for (int at_line = 1; text.n > 0 && at_line <= line + 1;) {
        uint32_t c;
        size_t n = utf8_decode(text, &c);
        slice_take(&text, n > 0 ? n : 1);
        at_line += c == '\n';
        if (c != '\t' && !yaml_fault_is_hidden(c)) continue;
        found = c;
        found_line = at_line;
    }
    if (found == 0) return;
    char name[UNINAME_MAX];
    struct err before = *what;
    err_set(what, "%s; line %d contains a %s", before.text, found_line,
            found == '\t' ? "tab" : unicode_character_name(found, name));
}
