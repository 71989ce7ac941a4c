#include "controller/decode/helper/protobuf_names.hpp"

#include <functional>
#include <set>

namespace
{

namespace pb = google::protobuf;
using std::string;

// An escape is the marker, a payload and an underscore. Only one payload stands for any text.
constexpr std::string_view marker = "FlotillaEscape7";
constexpr char hyphen_payload[] = "H";

string escape(const string &payload)
{
    return string(marker) + payload + "_";
}

bool is_name_character(unsigned char c)
{
    return isalnum(c) || c == '_';
}

// Calls `visit` for each string field that is set, at any depth.
void for_each_string(pb::Message *m,
                     const std::function<void(pb::Message *, const string &, string *)> &visit)
{
    const pb::Reflection *r = m->GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    r->ListFields(*m, &fields);
    for (const pb::FieldDescriptor *f : fields) {
        const bool is_string = f->cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING;
        const bool is_list = f->is_repeated();
        if (!is_string && f->message_type() == nullptr) continue;
        for (int i = 0; i < (is_list ? r->FieldSize(*m, f) : 1); i++) {
            if (!is_string) {
                for_each_string(is_list ? r->MutableRepeatedMessage(m, f, i)
                                        : r->MutableMessage(m, f),
                                visit);
                continue;
            }
            string value = is_list ? r->GetRepeatedString(*m, f, i) : r->GetString(*m, f);
            visit(m, f->name(), &value);
            is_list ? r->SetRepeatedString(m, f, i, value) : r->SetString(m, f, value);
        }
    }
}

struct enum_separation {
    const pb::DescriptorPool &pool;
    renamed_enum_values *renamed;

    // A value that occurs twice in one enum gets the same name twice, and stays an error.
    template <class Parent>
    void apply(Parent *parent, pb::RepeatedPtrField<pb::DescriptorProto> *messages,
               const string &prefix) const
    {
        std::map<string, const pb::EnumDescriptorProto *> owners;
        for (pb::EnumDescriptorProto &type : *parent->mutable_enum_type()) {
            const string suffix = escape(std::to_string(std::hash<string>()(type.name())));
            for (pb::EnumValueDescriptorProto &value : *type.mutable_value()) {
                const string name = value.name();
                if (owners.emplace(name, &type).first->second == &type &&
                    pool.FindEnumValueByName(prefix + name) == nullptr)
                    continue;
                value.set_name(name + suffix);
                (*renamed)[type.name() + "." + name] = value.name();
            }
        }
        for (pb::DescriptorProto &message : *messages)
            apply(&message, message.mutable_nested_type(), prefix + message.name() + ".");
    }
};

} // namespace

// Names within strings and comments are escaped too, which protobuf_names_restore undoes.
string protobuf_escaped_text(const string &text)
{
    string out;
    bool is_in_name = false;
    char before = ' ';
    for (const char c : text) {
        if (is_in_name && before == '.' && isdigit(static_cast<unsigned char>(c))) out += escape("");
        out += is_in_name && c == '-' ? escape(hyphen_payload) : string(1, c);
        if (is_in_name)
            is_in_name = is_name_character(c) || c == '.' || c == '-';
        else // the e of 1e-5 begins no name
            is_in_name = (isalpha(static_cast<unsigned char>(c)) || c == '_') &&
                         !is_name_character(before);
        before = c;
    }
    return out;
}

string protobuf_written_text(const string &text)
{
    string out;
    size_t from = 0;
    for (size_t at; (at = text.find(marker, from)) != string::npos;) {
        const size_t payload = at + marker.size(), end = text.find('_', payload);
        if (end == string::npos) break;
        out.append(text, from, at - from);
        if (text.compare(payload, end - payload, hyphen_payload) == 0) out += '-';
        from = end + 1;
    }
    return out.append(text, from);
}

void protobuf_names_escape(pb::FileDescriptorProto *file, const pb::DescriptorPool &pool,
                           renamed_enum_values *renamed)
{
    static const std::set<string> with_package = { "package",    "type_name",   "extendee",
                                                   "input_type", "output_type", "name_part" };
    const string prefix = file->package().empty() ? "" : protobuf_escaped_text(file->package()) + ".";
    enum_separation{ pool, renamed }.apply(file, file->mutable_message_type(), prefix);
    for_each_string(file, [&](pb::Message *owner, const string &member, string *value) {
        if (with_package.count(member) > 0) *value = protobuf_escaped_text(*value);
        if (member != "default_value") return;
        const string &type = static_cast<pb::FieldDescriptorProto *>(owner)->type_name();
        const auto found = renamed->find(type.substr(type.rfind('.') + 1) + "." + *value);
        if (found != renamed->end()) *value = found->second;
    });
}

void protobuf_names_restore(pb::FileDescriptorProto *file)
{
    for_each_string(file, [](pb::Message *, const string &, string *value) {
        *value = protobuf_written_text(*value);
    });
}

bool protobuf_has_escape(const string &text)
{
    return text.find(marker) != string::npos;
}
