/* The frame in which kube-apiserver 1.38 stores a compressed value (KEP-6264). It is inside any encryption.
 *
 *   "\0k8s", the algorithm, a little-endian CRC-32C of all other bytes, and the body
 *
 * Algorithm 0 has the value as its body. Algorithm 1 has the value's length as a varint, and then raw DEFLATE. */
#ifndef CMD_COMMON_KUBERNETES_FRAME_H
#define CMD_COMMON_KUBERNETES_FRAME_H

#include "base/arena.h"
#include "base/bytes.h"

bool kubernetes_is_frame(struct bytes stored);
/* Returns NULL, or an error that follows the key in a sentence. *out is in the arena or points into the frame. */
const char *kubernetes_frame_open(struct arena *arena, struct bytes frame, struct bytes *out);

#endif
