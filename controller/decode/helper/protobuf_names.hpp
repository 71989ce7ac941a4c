// Lets libprotobuf accept two kinds of names that Confluent's registry and its Java clients accept:
//
// - A package with a hyphen, or with a part that begins with a digit. Confluent's converter makes
//   one from a Debezium prefix such as prod-db.
// - The same value name in two enums of one scope.
//
// Such names have escapes while they are in a descriptor pool. Neither occurs in a record.
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_NAMES_HPP
#define FLOTILLA_DECODE_HELPER_PROTOBUF_NAMES_HPP

#include <google/protobuf/descriptor.pb.h>

#include <map>

// The escaped name of each repeated value, by the simple name of its enum, a dot and its own name.
using renamed_enum_values = std::map<std::string, std::string>;

// Escapes every name in a .proto file, or one full name.
std::string protobuf_escaped_text(const std::string &text);
// Escapes a valid name, so that libprotobuf does not recognize it.
std::string protobuf_hidden_name(const std::string &name);
bool protobuf_is_hidden(const std::string &name);
// Removes all escapes from any text.
std::string protobuf_written_text(const std::string &text);
// A schema must not have one of its own, because it would be taken for the schema without it.
bool protobuf_has_escape(const std::string &text);

// Whether libprotobuf 3.21 defines an option of this name. Later versions would interpret more
// options, and so print them in another order, which would change fingerprints. For those
// versions, the names of all other options are therefore hidden.
bool protobuf_is_known_option(const std::string &name);

// Prepares a file for the pool. Other invalid names stay, so that the pool reports them.
void protobuf_names_escape(google::protobuf::FileDescriptorProto *file,
                           const google::protobuf::DescriptorPool &pool,
                           renamed_enum_values *renamed);
void protobuf_names_restore(google::protobuf::FileDescriptorProto *file);

#endif
