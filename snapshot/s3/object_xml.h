/* A minimal XML scanner for S3 responses: it iterates over the elements with a given name and returns their text.
 * Input that is not XML has no elements. It runs in linear time, without recursion or copying. Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_XML_H
#define SNAPSHOT_S3_OBJECT_XML_H

#include "base/bytes.h"

/* The next element of this name, at whatever depth: *inner is what stands in it, *rest goes on behind it. An element does
 * not hold another one of its own name. False: there is none, or it has no end. */
bool object_xml_next(struct bytes *rest, const char *name, struct bytes *inner);

/* The text of the first element of this name, with its entities replaced; cut off where `out` ends, "" if there is none.
 * True if there was one and all of it had room. */
bool object_xml_text(struct bytes xml, const char *name, char *out, size_t size);

#endif
