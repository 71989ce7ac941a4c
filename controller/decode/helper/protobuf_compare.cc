// Messages are matched by name and fields by number. The comparison covers the messages of the
// writer's file, and the imported ones that their fields use.
#include "controller/decode/helper/protobuf_schema.h"
#include "controller/decode/helper/protobuf_shim.hpp"

namespace
{

using Field = pb::FieldDescriptor;

// Types that have the same encoding can read each other.
Field::Type encoding_of(const Field *field)
{
    switch (field->type()) {
    case Field::TYPE_INT32:
    case Field::TYPE_UINT32:
    case Field::TYPE_UINT64:
    case Field::TYPE_BOOL:
    case Field::TYPE_ENUM: return Field::TYPE_INT64;
    case Field::TYPE_SINT32: return Field::TYPE_SINT64;
    case Field::TYPE_SFIXED32: return Field::TYPE_FIXED32;
    case Field::TYPE_SFIXED64: return Field::TYPE_FIXED64;
    case Field::TYPE_STRING: return Field::TYPE_BYTES;
    default: return field->type();
    }
}

// A reader with fewer bits than the writer cuts a value off without an error.
int bits_of(const Field *field)
{
    switch (field->cpp_type()) {
    case Field::CPPTYPE_BOOL: return 1;
    case Field::CPPTYPE_INT32:
    case Field::CPPTYPE_UINT32:
    case Field::CPPTYPE_ENUM: return 32;
    default: return 64;
    }
}

std::string type_of(const Field *field)
{
    const pb::Descriptor *message = field->message_type();
    if (field->is_map())
        return "map<" + type_of(message->map_key()) + ", " + type_of(message->map_value()) + ">";
    return (field->is_repeated() ? "repeated " : "") + std::string(field->type_name()) +
           (message != nullptr ? " " + full_name_of(message) : "");
}

// The shim keeps the name that a field was declared with in json_name.
std::string place_of(const Field *field)
{
    if (field->is_extension()) return full_name_of(field);
    return full_name_of(field->containing_type()) + "." + std::string(field->json_name());
}

// Whether the reader still has the writer's oneof, possibly under another name.
bool has_oneof(const pb::Descriptor *reader, const pb::OneofDescriptor *written)
{
    for (int i = 0; i < written->field_count(); i++) {
        const Field *read = reader->FindFieldByNumber(written->field(i)->number());
        if (read != nullptr && read->real_containing_oneof() != nullptr) return true;
    }
    return reader->FindOneofByName(written->name()) != nullptr;
}

const Field *field_or_extension(const pb::Descriptor *message, int number)
{
    const Field *field = message->FindFieldByNumber(number);
    return field != nullptr ? field
                            : message->file()->pool()->FindExtensionByNumber(message, number);
}

struct checker {
    const protobuf_reporter &reporter;
    const std::string reader_name = std::string("the ") + reporter.reader + " schema";
    const std::string writer_name = std::string("the ") + reporter.writer + " schema";
    std::set<std::pair<const pb::Descriptor *, const pb::Descriptor *>> seen;
    std::vector<std::pair<const pb::Descriptor *, const pb::Descriptor *>> pairs;

    void fail(const char *rule, const std::string &place, const std::string &explanation) const
    {
        reporter.report(reporter.context, rule, protobuf_written_text(place).c_str(),
                        protobuf_written_text(explanation).c_str());
    }

    void queue(const pb::Descriptor *reader, const pb::Descriptor *writer)
    {
        if (seen.emplace(reader, writer).second) pairs.emplace_back(reader, writer);
    }

    void match_messages(const pb::DescriptorPool &pool, const pb::Descriptor *writer)
    {
        if (writer->options().map_entry()) return;
        const pb::Descriptor *reader = pool.FindMessageTypeByName(writer->full_name());
        if (reader == nullptr)
            return fail("MESSAGE_REMOVED", full_name_of(writer),
                        reader_name + " lacks this message");
        queue(reader, writer);
        for (int i = 0; i < writer->nested_type_count(); i++)
            match_messages(pool, writer->nested_type(i));
    }

    void match_file(const pb::DescriptorPool &pool, const pb::FileDescriptor *writer)
    {
        for (int i = 0; i < writer->message_type_count(); i++)
            match_messages(pool, writer->message_type(i));
        for (int i = 0; i < writer->public_dependency_count(); i++)
            match_file(pool, writer->public_dependency(i));
    }

    // Returns the rule that the change of type breaks, or nullptr.
    const char *compare_types(const Field *reader, const Field *writer)
    {
        const pb::Descriptor *read = reader->message_type(), *written = writer->message_type();
        if (read == nullptr && written == nullptr) {
            if (encoding_of(reader) != encoding_of(writer)) return "FIELD_SCALAR_KIND_CHANGED";
            if (bits_of(reader) < bits_of(writer)) return "FIELD_SCALAR_NARROWED";
            bool may_be_packed = encoding_of(reader) != Field::TYPE_BYTES;
            return may_be_packed && reader->is_repeated() != writer->is_repeated()
                       ? "FIELD_NUMERIC_LABEL_CHANGED"
                       : nullptr;
        }
        if (reader->type() != writer->type()) return "FIELD_KIND_CHANGED";
        if (reader->is_map() && writer->is_map()) {
            const char *rule = compare_types(read->map_key(), written->map_key());
            return rule != nullptr ? rule : compare_types(read->map_value(), written->map_value());
        }
        if (read->full_name() != written->full_name())
            return reader->is_map() != writer->is_map() ? "FIELD_KIND_CHANGED"
                                                        : "FIELD_NAMED_TYPE_CHANGED";
        queue(read, written);
        return nullptr;
    }

    void compare_field(const pb::Descriptor *reader, const Field *written)
    {
        const Field *read = field_or_extension(reader, written->number());
        const pb::OneofDescriptor *oneof = written->real_containing_oneof();
        if (read == nullptr && written->is_required())
            fail("REQUIRED_FIELD_REMOVED", place_of(written),
                 reader_name + " lacks this required field");
        if (oneof != nullptr && (read == nullptr || read->real_containing_oneof() == nullptr) &&
            has_oneof(reader, oneof))
            fail("ONEOF_FIELD_REMOVED", place_of(written),
                 reader_name + " lacks this field of the oneof " + name_of(oneof));
        if (const char *rule = read != nullptr ? compare_types(read, written) : nullptr)
            fail(rule, place_of(read),
                 "field " + std::to_string(read->number()) + " is " + type_of(written) + " in " +
                     writer_name + " and " + type_of(read) + " in " + reader_name);
    }

    // Of two fields that the writer can set together, the reader would keep only one.
    void compare_oneof(const pb::OneofDescriptor *oneof, const pb::Descriptor *writer) const
    {
        const Field *first = nullptr;
        for (int i = 0; i < oneof->field_count(); i++) {
            const Field *written = writer->FindFieldByNumber(oneof->field(i)->number());
            if (first == nullptr) first = written;
            if (written == nullptr || written == first ||
                (first->containing_oneof() != nullptr &&
                 first->containing_oneof() == written->containing_oneof()))
                continue;
            return fail(writer->FindOneofByName(oneof->name()) != nullptr
                            ? "FIELD_MOVED_TO_EXISTING_ONEOF"
                            : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                        full_name_of(oneof),
                        writer_name + " can set both " + std::string(first->json_name()) + " and " +
                            std::string(written->json_name()) + ", and " + reader_name +
                            " keeps only one");
        }
    }

    void compare_message(const pb::Descriptor *reader, const pb::Descriptor *writer)
    {
        for (int i = 0; i < writer->field_count(); i++) compare_field(reader, writer->field(i));
        std::vector<const Field *> extensions;
        writer->file()->pool()->FindAllExtensions(writer, &extensions);
        for (const Field *extension : extensions) compare_field(reader, extension);
        for (int i = 0; i < reader->field_count(); i++) {
            const Field *read = reader->field(i),
                        *written = writer->FindFieldByNumber(read->number());
            if (read->is_required() && (written == nullptr || !written->is_required()))
                fail("REQUIRED_FIELD_ADDED", place_of(read),
                     "only " + reader_name + " requires this field");
        }
        for (int i = 0; i < reader->real_oneof_decl_count(); i++)
            compare_oneof(reader->oneof_decl(i), writer);
    }
};

} // namespace

void protobuf_schema_compare(const protobuf_shim *reader, const protobuf_shim *writer,
                             const protobuf_reporter *reporter)
{
    checker c{ *reporter };
    const std::string read(reader->last->package()), written(writer->last->package());
    if (read != written)
        return c.fail("PACKAGE_CHANGED", "",
                      "the package is \"" + written + "\" in " + c.writer_name + " and \"" + read +
                          "\" in " + c.reader_name);
    c.match_file(reader->pool, writer->last);
    for (size_t i = 0; i < c.pairs.size(); i++)
        c.compare_message(c.pairs[i].first, c.pairs[i].second);
}
