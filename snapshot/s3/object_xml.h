/* As much of XML as the answers of object stores need: the elements of a name, one after another, and their text. What is
 * no XML has no elements. No recursion, nothing copied, each byte looked at a bounded number of times. Any thread. */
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
