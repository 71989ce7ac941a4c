#include "common/security/utf8.h"

#include <uchar.h>

size_t utf8_printable_bytes(struct slice text)
{
    /* The first code point of each length; for two bytes, the first after the C1 controls. */
    static const uint32_t smallest[] = { [2] = 0xa0, [3] = 0x800, [4] = 0x10000 };
    uint8_t first = text.at[0];
    if (first < 0x80) return first >= ' ' && first <= '~' ? 1 : 0;
    if (first < 0xc0 || first >= 0xf8) return 0;
    size_t n = 2 + (size_t)(first >= 0xe0) + (size_t)(first >= 0xf0);
    if (text.n < n) return 0;
    uint32_t code = first & (0x7fU >> n);
    for (size_t i = 1; i < n; i++) {
        if ((text.at[i] & 0xc0) != 0x80) return 0;
        code = code << 6 | (text.at[i] & 0x3fU);
    }
    bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    return code >= smallest[n] && code <= 0x10ffff && !is_surrogate ? n : 0;
}

/* towlower would depend on the locales that a machine has, and all nodes must agree. */
static uint32_t fold(uint32_t code)
{
    /* With the shift 1, capitals alternate with their small letters. */
    static const struct {
        uint16_t first, last;
        int16_t shift;
    } capitals[] = {
        { 0xc0, 0xd6, 32 },        { 0xd8, 0xde, 32 },     { 0x100, 0x12f, 1 },
        { 0x130, 0x130, -199 },    { 0x131, 0x131, -200 }, { 0x132, 0x137, 1 },
        { 0x139, 0x148, 1 },       { 0x14a, 0x177, 1 },    { 0x178, 0x178, -121 },
        { 0x179, 0x17e, 1 },       { 0x18f, 0x18f, 202 },  { 0x1a0, 0x1a5, 1 },
        { 0x1af, 0x1b0, 1 },       { 0x1cd, 0x1dc, 1 },    { 0x1de, 0x1ef, 1 },
        { 0x1f8, 0x21f, 1 },       { 0x386, 0x386, 38 },   { 0x388, 0x38a, 37 },
        { 0x38c, 0x38c, 64 },      { 0x38e, 0x38f, 63 },   { 0x391, 0x3ab, 32 },
        { 0x3c2, 0x3c3, 1 },       { 0x400, 0x40f, 80 },   { 0x410, 0x42f, 32 },
        { 0x460, 0x481, 1 },       { 0x48a, 0x4bf, 1 },    { 0x4c1, 0x4ce, 1 },
        { 0x4d0, 0x52f, 1 },       { 0x531, 0x556, 48 },   { 0x1e00, 0x1e95, 1 },
        { 0x1e9e, 0x1e9e, -7615 }, { 0x1ea0, 0x1eff, 1 },
    };
    for (size_t i = 0; i < sizeof capitals / sizeof *capitals && capitals[i].first <= code; i++)
        if (code <= capitals[i].last &&
            (capitals[i].shift != 1 || (code - capitals[i].first) % 2 == 0))
            return (uint32_t)((int32_t)code + capitals[i].shift);
    return code;
}

/* Unicode's canonical composition for small letters. Returns 0 if the two do not combine. */
static uint32_t compose(uint32_t base, uint32_t mark)
{
    static const struct {
        uint16_t mark;
        const char16_t *pairs; /* each letter without the mark, and then with it */
    } marks[] = {
        { 0x300, u"aàeèiìoòuùüǜnǹеѐиѝēḕōṑwẁâầăằêềôồơờưừyỳ" },
        { 0x301, u"aáeéiíoóuúyýcćlĺnńrŕsśzźüǘgǵåǻæǽøǿ¨΅ϊΐαά"
                 u"εέηήιίϋΰοόυύωώϒϓгѓкќçḉēḗïḯkḱmḿõṍōṓpṕũṹwẃ"
                 u"âấăắêếôốơớưứ" },
        { 0x302, u"aâeêiîoôuûcĉgĝhĥjĵsŝwŵyŷzẑạậẹệọộ" },
        { 0x303, u"aãnñoõiĩuũvṽâẫăẵeẽêễôỗơỡưữyỹ" },
        { 0x304, u"aāeēiīoōuūüǖäǟȧǡæǣǫǭöȫõȭȯȱyȳиӣуӯgḡḷḹṛṝ" },
        { 0x306, u"aăeĕgğiĭoŏuŭийуўжӂаӑеӗȩḝạặ" },
        { 0x307, u"cċeėgġzżaȧoȯbḃdḋfḟhḣmṁnṅpṗrṙsṡśṥšṧṣṩtṫwẇ"
                 u"xẋyẏſẛ" },
        { 0x308, u"aäeëiïoöuüyÿιϊυϋϒϔеёіїаӓәӛжӝзӟиӥоӧөӫэӭуӱ"
                 u"чӵыӹhḧõṏūṻwẅxẍtẗ" },
        { 0x309, u"aảâẩăẳeẻêểiỉoỏôổơởuủưửyỷ" },
        { 0x30a, u"aåuůwẘyẙ" },
        { 0x30b, u"oőuűуӳ" },
        { 0x30c, u"cčdďeělľnňrřsštťzžaǎiǐoǒuǔüǚgǧkǩʒǯjǰhȟ" },
        { 0x30f, u"aȁeȅiȉoȍrȑuȕѵѷ" },
        { 0x311, u"aȃeȇiȋoȏrȓuȗ" },
        { 0x31b, u"oơuư" },
        { 0x323, u"bḅdḍhḥkḳlḷmṃnṇrṛsṣtṭvṿwẉzẓaạeẹiịoọơợuụưự"
                 u"yỵ" },
        { 0x324, u"uṳ" },
        { 0x325, u"aḁ" },
        { 0x326, u"sștț" },
        { 0x327, u"cçgģkķlļnņrŗsştţeȩdḑhḩ" },
        { 0x328, u"aąeęiįuųoǫ" },
        { 0x32d, u"dḓeḙlḽnṋtṱuṷ" },
        { 0x32e, u"hḫ" },
        { 0x330, u"eḛiḭuṵ" },
        { 0x331, u"bḇdḏkḵlḻnṉrṟtṯzẕhẖ" },
        { 0x3099,
          u"かがきぎくぐけげこごさざしじすずせぜそぞただちぢつづてでとどはばひびふぶへべほぼ"
          u"うゔゝゞカガキギクグケゲコゴサザシジスズセゼソゾタダチヂツヅテデトドハバヒビフブ"
          u"ヘベホボウヴワヷヰヸヱヹヲヺヽヾ" },
        { 0x309a, u"はぱひぴふぷへぺほぽハパヒピフプヘペホポ" },
    };
    /* A Hangul syllable is a consonant, one of 21 vowels, and perhaps one of 27 consonants. */
    if (base - 0x1100 < 19 && mark - 0x1161 < 21)
        return 0xac00 + ((base - 0x1100) * 21 + mark - 0x1161) * 28;
    if (base - 0xac00 < 19 * 21 * 28 && (base - 0xac00) % 28 == 0 && mark - 0x11a8 < 27)
        return base + mark - 0x11a7;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        for (const char16_t *pair = marks[i].pairs; marks[i].mark == mark && *pair != 0; pair += 2)
            if (pair[0] == base) return pair[1];
    return 0;
}

static uint32_t take_one(struct slice *text)
{
    const uint8_t *at = text->at;
    size_t n = at[0] < 0x80 ? 0 : utf8_printable_bytes(*text);
    if (n == 0) {
        *text = slice_of(at + 1, text->n - 1);
        return at[0] >= 'A' && at[0] <= 'Z' ? at[0] + 32U : at[0];
    }
    uint32_t code = at[0] & (0x7fU >> n);
    for (size_t i = 1; i < n; i++) code = code << 6 | (at[i] & 0x3fU);
    *text = slice_of(at + n, text->n - n);
    return fold(code);
}

uint32_t utf8_take_folded(struct slice *text)
{
    uint32_t code = take_one(text);
    /* No mark begins with a smaller byte. */
    for (struct slice rest = *text; rest.n > 0 && rest.at[0] >= 0xcc; *text = rest) {
        uint32_t composed = compose(code, take_one(&rest));
        if (composed == 0) break;
        code = composed;
    }
    return code;
}
