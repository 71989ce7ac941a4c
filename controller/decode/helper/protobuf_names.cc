#include "controller/decode/helper/protobuf_names.hpp"

#include <functional>
#include <set>

#include "controller/decode/helper/protobuf_compat.hpp"

namespace
{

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
            visit(m, name_of(f), &value);
            is_list ? r->SetRepeatedString(m, f, i, value) : r->SetString(m, f, value);
        }
    }
}

using OptionName = pb::UninterpretedOption::NamePart;

// Calls `visit` for the first part of each uninterpreted option's name, at any depth.
void for_each_option(pb::Message *m, void (*visit)(OptionName *))
{
    if (m->GetDescriptor() == pb::UninterpretedOption::descriptor()) {
        auto *option = static_cast<pb::UninterpretedOption *>(m);
        if (option->name_size() > 0) visit(option->mutable_name(0));
        return;
    }
    const pb::Reflection *r = m->GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    r->ListFields(*m, &fields);
    for (const pb::FieldDescriptor *f : fields) {
        if (f->message_type() == nullptr) continue;
        if (!f->is_repeated()) for_each_option(r->MutableMessage(m, f), visit);
        for (int i = 0; f->is_repeated() && i < r->FieldSize(*m, f); i++)
            for_each_option(r->MutableRepeatedMessage(m, f, i), visit);
    }
}

// Later versions of libprotobuf keep an option that they do not know only if it is an extension.
void hide_unknown_option(OptionName *name)
{
    if (name->is_extension() || protobuf_is_known_option(name->name_part())) return;
    name->set_name_part(protobuf_hidden_name(name->name_part()));
    name->set_is_extension(true);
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

string protobuf_hidden_name(const string &name)
{
    return name + escape("");
}

bool protobuf_is_hidden(const string &name)
{
    return ends_with(name, escape(""));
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

bool protobuf_is_known_option(const string &name)
{
    static const std::set<string> known = {
        "allow_alias", "cc_enable_arenas", "cc_generic_services", "csharp_namespace", "ctype",
        "deprecated", "go_package", "idempotency_level", "java_generate_equals_and_hash",
        "java_generic_services", "java_multiple_files", "java_outer_classname", "java_package",
        "java_string_check_utf8", "jstype", "lazy", "map_entry", "message_set_wire_format",
        "no_standard_descriptor_accessor", "objc_class_prefix", "optimize_for", "packed",
        "php_class_prefix", "php_metadata_namespace", "php_namespace", "py_generic_services",
        "ruby_package", "swift_prefix", "uninterpreted_option", "unverified_lazy", "weak",
    };
    if (name == "php_generic_services") return !PROTOBUF_USES_ABSEIL; // later versions dropped it
    return known.count(name) > 0;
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
    if (PROTOBUF_USES_ABSEIL) for_each_option(file, hide_unknown_option);
}

void protobuf_names_restore(pb::FileDescriptorProto *file)
{
    for_each_option(file, [](OptionName *name) {
        if (protobuf_is_hidden(name->name_part())) name->set_is_extension(false);
    });
    for_each_string(file, [](pb::Message *, const string &, string *value) {
        *value = protobuf_written_text(*value);
    });
}

bool protobuf_has_escape(const string &text)
{
    return text.find(marker) != string::npos;
}
