package main

import (
	"io"
	"net/http"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
)

func auth(c *v3.Client) {
	n, readWrite := scaled(200), v3.PermissionType(v3.PermReadWrite)
	users := func(run func(name string)) func() {
		return func() { each(n, 8, func(i int) { run(key("user", i)) }) }
	}
	write(c, "Add 200 users with roles", users(func(name string) {
		must(c.RoleAdd(ctx, name))
		must(c.RoleGrantPermission(ctx, name, name, name+"z", readWrite))
		must(c.UserAddWithOptions(ctx, name, "", &v3.UserAddOptions{NoPassword: true}))
		must(c.UserGrantRole(ctx, name, name))
	}))
	read("Get and list them", func() {
		expect(len(must(c.UserList(ctx)).Users), n)
		expect(len(must(c.RoleList(ctx)).Roles), n)
		users(func(name string) { expect(len(must(c.RoleGet(ctx, must(c.UserGet(ctx, name)).Roles[0])).Perm), 1) })()
	})
	write(c, "Set passwords, enable authentication", func() {
		for _, name := range []string{"root", "client"} {
			must(c.UserAdd(ctx, name, "first"))
			must(c.UserChangePassword(ctx, name, name))
			must(c.UserGrantRole(ctx, name, "root"))
		}
		must(c.AuthEnable(ctx))
		expect(must(c.AuthStatus(ctx)).Enabled, true)
	})
	must(c.UserAdd(ctx, "app", "app"))
	must(c.RoleAdd(ctx, "app"))
	must(c.RoleGrantPermission(ctx, "app", "a", "z", readWrite))
	must(c.UserGrantRole(ctx, "app", "app"))
	once("First login", func() { must(c.Authenticate(ctx, "app", "app")) })
	putsDuring(c, "20 logins", func() { each(scaled(20), clients, func(int) { must(c.Authenticate(ctx, "app", "app")) }) })
	app := dialAs(addresses[0], "app")
	write(c, "2,000 puts and gets with a token", func() {
		each(scaled(2000), clients, func(i int) {
			must(app.Put(ctx, key("app/", i), value(i, small)))
			expect(must(app.Get(ctx, key("app/", i))).Count, 1)
		})
	})
	write(c, "Remove users, roles and authentication", func() {
		users(func(name string) {
			must(c.RoleRevokePermission(ctx, name, name, name+"z"))
			must(c.UserRevokeRole(ctx, name, name))
			must(c.RoleDelete(ctx, name))
			must(c.UserDelete(ctx, name))
		})()
		must(c.AuthDisable(ctx))
	})
}

func administration(c *v3.Client) {
	tell("begin", "Idle")
	time.Sleep(time.Second)
	tell("end", 0)
	var members []pb.MaintenanceClient
	for _, address := range addresses {
		members = append(members, pb.NewMaintenanceClient(dial(address).ActiveConnection()))
	}
	read("Status, members, alarms, downgrade check", func() {
		must(members[0].Status(ctx, &pb.StatusRequest{}))
		expect(len(must(c.MemberList(ctx)).Members), len(addresses))
		expect(len(must(c.AlarmList(ctx)).Alarms), 0)
		must(c.Downgrade(ctx, v3.DowngradeValidate, "3.6"))
	})
	web, url := http.Client{Transport: &http.Transport{TLSClientConfig: identity}}, "https://"+addresses[0]
	drain := func(response *http.Response, err error) {
		expect(must(response, err).StatusCode, http.StatusOK)
		must(io.Copy(io.Discard, response.Body))
		check(response.Body.Close())
	}
	read("`/metrics` and `/readyz`", func() {
		drain(web.Get(url + "/metrics"))
		drain(web.Get(url + "/readyz"))
	})
	read("JSON gateway: list 2,000 keys", func() {
		drain(web.Post(url+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"AA==","range_end":"AA=="}`)))
	})
	write(c, "Add, update and remove a learner", func() {
		id := must(c.MemberAddAsLearner(ctx, []string{"https://127.0.0.1:1"})).Member.ID
		must(c.MemberUpdate(ctx, id, []string{"https://127.0.0.1:2"}))
		must(c.MemberRemove(ctx, id))
	})
	next := must(members[1].Status(ctx, &pb.StatusRequest{})).Header.MemberId
	once("Move the leader", func() { must(c.MoveLeader(ctx, next)) })
}
