/* The rules of docs/reference/undelete-rules.md. JSON is written with single quotes here. */
#include "cmd/kedgectl/undelete/objects/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>

#define OWNER(uid) ",'ownerReferences':[{'uid':'" uid "','controller':true}]"
#define CONDITION(type) ",'status':{'conditions':[{'type':'" type "','status':'True'}]}"
#define POD(phase) ",'spec':{'restartPolicy':'Never','nodeName':'n'},'status':{'phase':'" phase "'}"
#define VOLUME(policy, claim)                                                                                          \
    ",'spec':{'persistentVolumeReclaimPolicy':'" policy "','claimRef':{'namespace':'shop','name':'" claim              \
    "','uid':'old'}}"
#define TERMINATING ",'deletionTimestamp':'t'"

static struct arena arena;
static struct plan plan;
static const char *output; /* the order, the warnings and the script */

static const char *requote(const char *text, char from, char to)
{
    char *copy = arena_printf(&arena, "%s", text);
    for (char *c = strchr(copy, from); c != NULL; c = strchr(c, from)) {
        *c = to;
    }
    return copy;
}

static struct json_tree *tree(const char *uid, const char *metadata, const char *rest)
{
    const char *text = arena_printf(&arena, "{'metadata':{'uid':'%s'%s}%s}", uid, metadata, rest);
    struct json_tree *parsed = json_tree_parse(&arena, bytes_str(requote(text, '\'', '"')), JSON_TREE_MAX_DEPTH);
    assert_non_null(parsed);
    return parsed;
}

static void start(const char *resource, const char *name)
{
    plan_free(&plan);
    arena_free(&arena);
    plan_init(&plan, &arena, (struct object_id){bytes_str(resource), bytes_str(""), bytes_str(name)});
}

/* The object's UID is its name. */
static struct plan_object *add(const char *path, const char *metadata, const char *rest)
{
    const char *name = strrchr(path, '/') + 1;
    struct plan_object o = {.key = bytes_str(arena_printf(&arena, "/registry/%s", path)),
                            .past = tree(name, metadata, rest),
                            .last = tree(name, metadata, rest)};
    assert_true(resource_parse_key(o.key, &o.id));
    return plan_add(&plan, o);
}

static void set_live(struct plan_object *o, const char *uid, const char *metadata, const char *rest)
{
    o->live = tree(uid, metadata, rest);
    o->exists = true;
    o->untouched = bytes_equal(o->uid, bytes_str(uid));
}

static void decide(void)
{
    struct buffer out = {0};
    plan.script = true;
    plan_select(&plan);
    plan_settle(&plan);
    buffer_printf(&out, "order:");
    for (size_t i = 0; i < plan.counts[PLAN_CREATE]; i++) {
        buffer_printf(&out, " %s", resource_word(&arena, plan.order[i]->id.name));
    }
    buffer_printf(&out, ".\n");
    for (const struct plan_note *n = plan.notes; n != NULL; n = n->next) {
        if (n->text != NULL) {
            buffer_printf(&out, "%s %s\n", resource_word(&arena, n->object->id.name), n->text);
        }
    }
    plan_print(&out, &plan);
    output = requote(arena_printf(&arena, "%.*s", (int)out.len, out.data), '"', '\'');
    buffer_free(&out);
}

static void expect(bool present, const char *text)
{
    if ((strstr(output, text) != NULL) != present) {
        fail_msg("%s \"%s\" in %s", present ? "missing" : "unexpected", text, output);
    }
}

static void test_state_precedes_its_owners_and_only_lossless_objects_are_skipped(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("resourcequotas/shop/quota", "", "");
    add("a.io/dbs/shop/db", "", ",'status':{'ready':true}");
    add("a.io/users/shop/user", OWNER("db"), "");
    add("deployments/shop/web", OWNER("db"), "");
    add("replicasets/shop/rs", OWNER("web"), "");
    add("pods/shop/pod", OWNER("rs"), "");
    add("secrets/shop/password", OWNER("db"), "");
    add("configmaps/shop/kube-root-ca.crt", "", "");
    add("secrets/other/unrelated", "", "");
    add("namespaces/shop", "", "");
    decide();
    expect(true, "order: shop password rs web user db quota.");
    expect(true, "db loses its status");
    expect(true, "|| amend 7 '{'metadata':{'ownerReferences':[");
    expect(false, "'uid':'db'");
}

static void test_finished_work_does_not_run_again(void **state)
{
    static const struct {
        const char *key, *then, *last, *wanted;
    } cases[] = {
        {"jobs/shop/x", ",'spec':{}" CONDITION("Complete"), NULL,
         "--subresource=status && amend 1 '{'spec':{'suspend':false}}'"},
        {"jobs/shop/x", ",'spec':{}" CONDITION("Failed"), NULL, "'spec':{'suspend':true}"},
        {"jobs/shop/x", ",'spec':{}", CONDITION("SuccessCriteriaMet"), "x had finished, and returns suspended"},
        {"jobs/shop/x", ",'spec':{}", CONDITION("Failed"), "'suspend':true"},
        {"jobs/shop/x", ",'spec':{}", ",'status':{'succeeded':2}", "'suspend':true"},
        {"jobs/shop/x", ",'spec':{}", NULL, "'suspend':true"},
        {"jobs/shop/x", ",'spec':{'selector':{},'template':{'metadata':{'labels':{'controller-uid':'x'}}}}", "",
         "'spec':{'template':{'metadata':{'labels':{}}}}"},
        {"jobs/shop/x", ",'spec':{'selector':{},'manualSelector':true}", "", "{'selector':{},'manualSelector':true}"},
        {"pods/shop/x", POD("Succeeded"), NULL, "order:."},
        {"pods/shop/x", POD("Running"), POD("Failed"), "order:."},
        {"pods/shop/x", POD("Running"), NULL, "order:.\nx may have finished"},
        {"pods/shop/x", POD("Running"), POD("Running"), "'spec':{'restartPolicy':'Never'}"},
        {"a.io/runs/shop/x", "", ",'status':{'finishedAt':'t'}", "pass --resource runs.a.io/x --namespace shop"},
        {"a.io/dbs/shop/x", ",'status':{'state':'succeeded'}", NULL, "order:.\nx may be a finished request"},
        {"a.io/dbs/shop/x", "", CONDITION("Complete"), "order:."},
        {"a.io/dbs/shop/x", CONDITION("Ready"), NULL, "order: x."},
        {"a.io/as/shop/x", ",'kind':'PerconaXtraDBClusterRestore'", NULL, "order:."},
        {"a.io/as/shop/x", ",'kind':'VolumeSnapshot','status':{'content':'c1'}", NULL, "status was {'content':'c1'}."},
        {"a.io/as/shop/x", ",'kind':'ScheduledBackup'", NULL, "order: x."},
        {"a.io/as/shop/x", ",'kind':'BackupSchedule'", NULL, "order: x."},
        {"a.io/as/shop/x", ",'kind':'RequestAuthentication'", NULL, "order: x."},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start("namespaces", "shop");
        add(cases[i].key, "", cases[i].then)->last = cases[i].last != NULL ? tree("x", "", cases[i].last) : NULL;
        decide();
        expect(true, cases[i].wanted);
    }
    start("cronjobs", "cron");
    add("cronjobs/shop/cron", "", ",'spec':{'concurrencyPolicy':'Forbid'}");
    add("jobs/shop/running", OWNER("cron"), "");
    add("jobs/shop/uncounted", OWNER("cron"), "");
    add("pods/shop/pod", OWNER("uncounted"), POD("Succeeded"));
    decide();
    expect(true, "running could overlap");
    expect(true, "uncounted had completed some");
}

static void test_what_belongs_to_a_pod_or_a_request_stays_out_unless_it_is_data(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("a.io/endpoints/shop/endpoint", ",'ownerReferences':[{'uid':'pod'}]", "");
    add("jobs/shop/job", OWNER("restore"), ",'spec':{}");
    add("secrets/shop/secret", OWNER("restore"), "");
    add("a.io/restores/shop/restore", "", ",'kind':'Restore'");
    add("pods/shop/pod", OWNER("rs"), "");
    add("cronjobs/shop/cron", "", "");
    add("jobs/shop/past", ",'ownerReferences':[{'uid':'cron','kind':'CronJob','controller':true}]",
        CONDITION("Complete"));
    decide();
    expect(true, "order: secret cron.");
}

static void test_an_object_is_created_without_its_managers_and_gets_them_back(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("secrets/shop/s",
        ",'managedFields':[{'manager':'m'}],'annotations':{'kubectl.kubernetes.io/last-applied-configuration':'a'}",
        ",'data':{}");
    set_live(add("configmaps/shop/unfinished", "", ""), "new", ",'managedFields':[{'manager':'kedge-undelete'}]", "");
    set_live(add("configmaps/shop/theirs", "", ""), "new", ",'managedFields':[{'manager':'m'}]", "");
    set_live(add("jobs/shop/job", "", ",'spec':{}" CONDITION("Complete")), "new",
             ",'managedFields':[{'manager':'kedge-undelete'}]", ",'spec':{'suspend':true}");
    add("roles/shop/a\\tb", "", "")->id.name = bytes_str("a\tb");
    decide();
    expect(true, "--subresource=status && amend 4");
    expect(true, "has a control character");
    expect(true, "\n{'metadata':{'annotations':{}},'data':{}}\n");
    expect(true, "! is_ours 1 || { yields 1 || { amend 1 "
                 "'{'metadata':{'annotations':{'kubectl.kubernetes.io/last-applied-configuration':'a'}}}' && amend 1");
    expect(true, "'managedFields':[{'manager':'m'}]}}'; }");
    expect(true, "amend 2 '{'metadata':{'annotations':{'kedge-undelete':null},'managedFields':[{}]}}'");
    expect(false, "amend 3");
}

static void test_only_users_and_generators_wait_for_data(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("secrets/shop/web", "", "");
    add("persistentvolumeclaims/shop/my-data-my-db-0", "", "");
    add("deployments/shop/user", "", ",'spec':{'env':[{'secretKeyRef':{'name':'web'}}]}");
    add("deployments/shop/namesake", "", ",'spec':{'containers':[{'name':'web'}],'configMap':{'name':'web'}}");
    add("statefulsets/shop/my-db", OWNER("pg"), ",'spec':{'volumeClaimTemplates':[{'metadata':{'name':'my-data'}}]}");
    add("a.io/dbs/shop/pg", "", "");
    decide();
    expect(true, "/user ' same_data:1' ");
    expect(true, "/namesake '' ");
    expect(true, "/my-db ' same_data:2 create_one:2' ");
    expect(true, "/pg ' same_data:2 create_one:2' ");
}

static void test_objects_return_in_a_version_that_is_served(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("ingress/shop/i", "",
        ",'apiVersion':'networking.k8s.io/v1beta1','spec':{'backend':{'serviceName':'s','servicePort':80}}");
    add("poddisruptionbudgets/shop/b", "", ",'apiVersion':'policy/v1beta1','kind':'Budget','spec':{'selector':{}}");
    add("a.io/dbs/shop/plain", "", ",'apiVersion':'a.io/v1'");
    add("a.io/hooks/shop/hooked", "", ",'apiVersion':'a.io/v1'");
#define VERSIONS ",'spec':{'group':'a.io','versions':[{'name':'v1'},{'name':'v2','served':true}]"
    add(RESOURCE_CRDS "/dbs.a.io", "", VERSIONS ",'preserveUnknownFields':true}");
    add(RESOURCE_CRDS "/hooks.a.io", "", VERSIONS ",'conversion':{'strategy':'Webhook'}}");
    decide();
    expect(true, "'networking.k8s.io/v1','spec':{'defaultBackend':{'service':{'port':{'number':80},'name':'s'}}}");
    expect(true, "'' Budget <<'END'\n{'metadata':{},'apiVersion':'policy/v1beta1','kind':'Budget','spec':{}}");
    expect(true, " a.io/v2//shop/plain ");
    expect(true, " a.io/v1//shop/hooked ");
    expect(true, "hooked has a version that its CRD no longer serves");
    expect(true, "{'openAPIV3Schema':{'type':'object','x-kubernetes-preserve-unknown-fields':true}}");
    expect(false, "preserveUnknownFields");
}

static void test_a_job_is_judged_by_the_end_of_its_pods(void **state)
{
    static const struct {
        const char *last;
        bool exists, suspended;
    } cases[] = {
        {POD("Succeeded"), false, true}, {POD("Succeeded"), true, true},
        {POD("Running"), true, true},    {NULL, false, true},
        {POD("Failed"), true, false},    {POD("Pending"), false, false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start("jobs", "job");
        add("jobs/shop/job", "", ",'spec':{}");
        struct plan_object *pod = add("pods/shop/pod", OWNER("job"), POD("Pending"));
        pod->last = cases[i].last != NULL ? tree("pod", "", cases[i].last) : NULL;
        if (cases[i].exists) {
            set_live(pod, "pod", "", cases[i].last);
        }
        decide();
        expect(cases[i].suspended, "'suspend':true");
    }
}

static void test_a_claim_gets_its_own_volume_or_none(void **state)
{
    static const struct {
        const char *then, *now, *wanted;
        bool patched;
    } cases[] = {
        {VOLUME("Retain", "c"), VOLUME("Retain", "c"), "'op':'test','path':'/spec/claimRef/uid','value':'old'", true},
        {VOLUME("Delete", "c"), VOLUME("Delete", "c"), "about to be erased", true},
        {VOLUME("Retain", "c"), VOLUME("Retain", "other"), "now belongs to persistentvolumeclaims/other", false},
        {VOLUME("Retain", "c"), "", "It may be empty", false},
        {VOLUME("Retain", "c"), NULL, "'claimRef':{'namespace':'shop','name':'c'}", false},
        {VOLUME("Delete", "c"), NULL, "order: c.\nc stays Pending, because its volume v was deleted", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start("namespaces", "shop");
        add("persistentvolumeclaims/shop/c", ",'annotations':{'pv.kubernetes.io/bind-completed':'yes'}",
            ",'spec':{'volumeName':'v'}");
        struct plan_object *volume = add("persistentvolumes/v", "", cases[i].then);
        if (cases[i].now != NULL) {
            set_live(volume, "v", "", cases[i].now);
        }
        decide();
        expect(true, cases[i].wanted);
        expect(true, "'annotations':{}},'spec':{'volumeName':'v'}");
        expect(cases[i].patched, "kubectl patch persistentvolumes/");
    }
}

static void test_what_was_created_since_stays_and_is_named(void **state)
{
    (void)state;
    start("namespaces", "shop");
    set_live(add("secrets/shop/password", "", ",'data':{'p':'a'}"), "new", "", ",'data':{'p':'b'}");
    set_live(add("secrets/shop/same", "", ",'data':{'p':'a'}"), "new", "", ",'data':{'p':'a'}");
    set_live(add("persistentvolumeclaims/shop/c", "", ",'spec':{'volumeName':'v'}"), "new", "", "");
    set_live(add("serviceaccounts/shop/default", "", ",'imagePullSecrets':[1]"), "new", "", ",'imagePullSecrets':[2]");
    set_live(add("configmaps/shop/leaving", "", ""), "leaving", TERMINATING, "");
    decide();
    expect(true, "order: leaving.");
    expect(true, "Waiting for the deletion of configmaps/leaving");
    expect(true, "password exists again with other content");
    expect(true, "c exists again, but without its old volume v");
    expect(false, "\nsame ");
    expect(false, "kubectl apply");
}

static void test_a_service_keeps_its_free_addresses_and_manual_endpoints(void **state)
{
    (void)state;
    start("namespaces", "shop");
    add("services/specs/shop/a", "",
        ",'spec':{'clusterIP':'::1','clusterIPs':['::1'],'ports':[{'nodePort':1},{'nodePort':2}]}");
    add("services/specs/shop/b", "", ",'spec':{'clusterIPs':['None'],'selector':{'k':'v'}}");
    add("services/endpoints/shop/a", "", "");
    add("services/endpoints/shop/b", "", "");
    set_live(add("services/specs/other/c", "", ""), "c", "",
             ",'spec':{'clusterIPs':['::1','None'],'ports':[{'nodePort':1}]}");
    decide();
    expect(true, "order: a a b.");
    expect(true, "'spec':{'ports':[{},{'nodePort':2}]}");
    expect(true, "['None']");
}

static void test_a_definition_returns_in_the_served_version(void **state)
{
    (void)state;
    start("a.io/dbs", "");
    add("a.io/dbs/db", "", "");
    add(RESOURCE_CRDS "/dbs.a.io", "",
        ",'apiVersion':'apiextensions.k8s.io/v1beta1','spec':{'version':'v1','versions':[{},{}],'validation':1,"
        "'additionalPrinterColumns':[{'JSONPath':2}],'conversion':{'webhookClientConfig':3}}");
    decide();
    expect(true, "order: dbs.a.io db.");
    expect(true, "/v1','spec':{'versions':[{'schema':1,'additionalPrinterColumns':[{'jsonPath':2}]},{'schema':1,");
    expect(true, "'conversion':{'webhook':{'clientConfig':3}}}");
}

static void test_resources_have_kubectls_names(void **state)
{
    static const char *const cases[][3] = {
        /* the resource, a name for it, and a name of something else */
        {"deployments", "Deployment.v1.apps", "deployments.batch"},
        {"minions", "node", "minions"},
        {"ingress", "ingresses", "in"},
        {"networkpolicies", "networkpolicy", "."},
        {RESOURCE_SERVICES, "svc.v1.", "services.a.io"},
        {"a.io/services", "service.a.io", "services.v1."},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct bytes resource = bytes_str(cases[i][0]);
        if (!resource_has_name(resource, NULL, bytes_str(cases[i][1])) ||
            resource_has_name(resource, NULL, bytes_str(cases[i][2]))) {
            fail_msg("%s must match %s, and not %s", cases[i][0], cases[i][1], cases[i][2]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_state_precedes_its_owners_and_only_lossless_objects_are_skipped),
        cmocka_unit_test(test_finished_work_does_not_run_again),
        cmocka_unit_test(test_what_belongs_to_a_pod_or_a_request_stays_out_unless_it_is_data),
        cmocka_unit_test(test_an_object_is_created_without_its_managers_and_gets_them_back),
        cmocka_unit_test(test_only_users_and_generators_wait_for_data),
        cmocka_unit_test(test_objects_return_in_a_version_that_is_served),
        cmocka_unit_test(test_a_job_is_judged_by_the_end_of_its_pods),
        cmocka_unit_test(test_a_claim_gets_its_own_volume_or_none),
        cmocka_unit_test(test_what_was_created_since_stays_and_is_named),
        cmocka_unit_test(test_a_service_keeps_its_free_addresses_and_manual_endpoints),
        cmocka_unit_test(test_a_definition_returns_in_the_served_version),
        cmocka_unit_test(test_resources_have_kubectls_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
