/* Decides the type and value of a YAML scalar. */
#ifndef BASE_TEXT_YAML_SCALAR_H
#define BASE_TEXT_YAML_SCALAR_H

#include "base/text/yaml.h"

#define YAML_STANDARD_TAG "tag:yaml.org,2002:" /* the expansion of "!!" */

/* tag may be NULL. plain means that the text has no quotes. Returns false if the text does not fit its tag. */
bool yaml_scalar(struct arena *arena, struct bytes text, const char *tag, bool plain, struct yaml_value *out);

#endif
