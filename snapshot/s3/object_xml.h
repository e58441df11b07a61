/* A minimal XML scanner for S3 responses: it iterates over the elements with a given name and returns their text.
 * Input that is not XML has no elements. It runs in linear time, without recursion or copying. Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_XML_H
#define SNAPSHOT_S3_OBJECT_XML_H

#include "base/bytes.h"

/* Finds the next element with this name, at any depth. *inner is its content, and *rest continues after it. Elements
 * of the same name must not nest. False if there is none, or it is not closed. */
bool object_xml_next(struct bytes *rest, const char *name, struct bytes *inner);

/* The text of the first element with this name, with entities replaced and truncated to fit `out`; "" if there is
 * none. True if the element exists and was not truncated. */
bool object_xml_text(struct bytes xml, const char *name, char *out, size_t size);

#endif
