// Prints a message in Protobuf's JSON mapping. The printer of libprotobuf 3.21 silently leaves out
// extensions and groups, so this one walks the message by reflection.
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_JSON_HPP
#define FLOTILLA_DECODE_HELPER_PROTOBUF_JSON_HPP

#include <google/protobuf/message.h>

#include <string>

struct protobuf_json {
    std::string text;
    std::string problem;      // why the message cannot be shown, or empty
    size_t unknown_bytes = 0; // of the fields that its schema lacks
};

// Members are named by their json_name. The types within an Any are made by `factory`.
protobuf_json protobuf_json_of(const google::protobuf::Message &message,
                               google::protobuf::MessageFactory *factory, int depth_max);

// Whether it is a well-known type that the mapping does not write as an object of its fields.
bool protobuf_has_special_form(const google::protobuf::Descriptor *type);
// The type that an Any names, from the pool or from libprotobuf's own. Null if there is none.
const google::protobuf::Descriptor *protobuf_type_of_url(const google::protobuf::DescriptorPool *pool, const std::string &url);

#endif
