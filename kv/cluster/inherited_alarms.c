/* Stores one empty record for each inherited alarm. */
#include "kv/cluster/inherited_alarms.h"

#include "kv/kv_impl.h"
#include <inttypes.h>
#include <stdio.h>

#define SOURCE_ROW "alarm-source"
#define KEY_BYTES 64

static struct bytes key_of(struct alarm alarm, char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, "alarm-inherited/%" PRId32 "/%" PRIx64, alarm.type, alarm.member_id);
    return bytes_str(key);
}

bool kv_alarm_inherited(const struct kv *kv, Etcdserverpb__AlarmType type, uint64_t member_id)
{
    const struct alarms *list = &kv->inherited_alarms;
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].type == (int32_t)type && list->items[i].member_id == member_id) {
            return true;
        }
    }
    return false;
}

struct backend_op inherited_alarms_source_row(uint64_t member_id, struct arena *arena)
{
    uint8_t *value = arena_alloc(arena, 8);
    put_be64(value, member_id);
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(SOURCE_ROW), bytes_of(value, 8)};
}

void inherited_alarms_take(struct kv *kv, uint64_t source)
{
    char key[KEY_BYTES];
    for (size_t i = 0; i < kv->alarms.count; i++) {
        const struct alarm alarm = kv->alarms.items[i];
        const bool accuses_source = alarm.type == ETCDSERVERPB__ALARM_TYPE__CORRUPT && source != 0 &&
                                    (alarm.member_id == source || alarm.member_id == 0);
        if (!accuses_source && alarm_add(&kv->inherited_alarms, alarm)) {
            batch_put(kv, BACKEND_KEDGE, key_of(alarm, key), (struct bytes){0});
        }
    }
}

void inherited_alarms_forget(struct kv *kv, Etcdserverpb__AlarmType type, uint64_t member_id)
{
    const struct alarm alarm = {member_id, (int32_t)type};
    char key[KEY_BYTES];
    if (alarm_remove(&kv->inherited_alarms, alarm)) {
        batch_delete(kv, BACKEND_KEDGE, key_of(alarm, key));
    }
}

int inherited_alarms_load(struct kv *kv, struct backend_read *read)
{
    char key[KEY_BYTES];
    struct bytes value;
    kv->alarm_source = backend_get_number(read, BACKEND_KEDGE, SOURCE_ROW);
    for (size_t i = 0; i < kv->alarms.count; i++) {
        const int error = backend_get(read, BACKEND_KEDGE, key_of(kv->alarms.items[i], key), &value);
        if (error == 0) {
            alarm_add(&kv->inherited_alarms, kv->alarms.items[i]);
        } else if (error != ERR_ABSENT) {
            return error;
        }
    }
    return 0;
}
