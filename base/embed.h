/* Puts a file of the source tree into the program. */
#ifndef BASE_EMBED_H
#define BASE_EMBED_H

/* Defines `const char name[]`, with a final NUL. The Makefile must list `path` as a prerequisite of the object. */
#define EMBED(name, path)                                                                                              \
    __asm__(".pushsection .rodata." #name ",\"a\"\n.global " #name "\n.hidden " #name "\n" #name ":\n"                 \
            ".incbin \"" path "\"\n.byte 0\n.popsection")

#endif
