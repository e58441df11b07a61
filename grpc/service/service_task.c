/* Runs long service tasks incrementally, one slice per loop iteration. */
#include "grpc/service/services.h"

#define SLICE_BLOCKS 16

void service_task_add(struct services *services, struct service_task *task)
{
    list_push_back(&services->tasks, &task->node);
    loop_again(services->loop);
}

void service_task_remove(struct service_task *task)
{
    if (task->node.next != NULL) {
        list_remove(&task->node);
    }
}

bool service_tasks_run(struct services *services)
{
    struct list now;
    list_init(&now);
    list_splice(&now, &services->tasks);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct service_task *task = container_of(node, struct service_task, node);
        list_push_back(&services->tasks, node);
        task->run(task); /* may remove or free the task, so do not use it afterwards */
        if (loop_late(services->loop, LOOP_WORK_NS)) {
            break;
        }
    }
    list_splice(&now, &services->tasks); /* tasks that did not get to run go first next time */
    list_splice(&services->tasks, &now);
    const bool is_freeing = services->spent.blocks != NULL && arena_free_some(&services->spent, SLICE_BLOCKS);
    return is_freeing || !list_empty(&services->tasks);
}

void service_free_arena(struct services *services, struct arena *arena)
{
    /* The first slice is freed here, or many responses per iteration could outpace the one slice that follows. */
    if (arena_free_some(arena, SLICE_BLOCKS)) {
        arena_join(&services->spent, arena);
        loop_again(services->loop);
    }
}
