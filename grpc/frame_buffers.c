/* Buffers come from large regions, because the kernel limits the number of mappings. A region is kept for later connections; its
 * free buffers cost only address space. */
#include "grpc/frame_buffers.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/os/memory.h"
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define ROOMS_OF_REGION ((size_t)64)

/* Whole pages, whatever this machine has. */
static size_t room_bytes(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    return (FRAME_BUFFER_BYTES + page - 1) / page * page;
}

static void add_region(struct frame_buffers *rooms)
{
    size_t size = room_bytes(), all = ROOMS_OF_REGION * size;
    uint8_t *region = mmap(NULL, all, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(region != MAP_FAILED, "out of memory");
    madvise(region, all, MADV_NOHUGEPAGE); /* of a large page all would be resident */
    rooms->region_count++;
    rooms->regions = mem_realloc(rooms->regions, rooms->region_count * sizeof rooms->regions[0]);
    rooms->free = mem_realloc(rooms->free, rooms->region_count * ROOMS_OF_REGION * sizeof rooms->free[0]);
    rooms->regions[rooms->region_count - 1] = region;
    for (size_t i = ROOMS_OF_REGION; i > 0; i--) {
        rooms->free[rooms->free_count++] = region + (i - 1) * size;
    }
}

void *frame_buffers_take(struct frame_buffers *rooms)
{
    if (rooms->free_count == 0) {
        add_region(rooms);
    }
    return rooms->free[--rooms->free_count];
}

void frame_buffers_give(struct frame_buffers *rooms, void *room)
{
    memory_give_back(room, room_bytes());
    rooms->free[rooms->free_count++] = room;
}

void frame_buffers_free(struct frame_buffers *rooms)
{
    for (size_t i = 0; i < rooms->region_count; i++) {
        munmap(rooms->regions[i], ROOMS_OF_REGION * room_bytes());
    }
    free(rooms->regions);
    free(rooms->free);
    *rooms = (struct frame_buffers){0};
}
