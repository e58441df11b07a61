-- What APISIX asks of its store, by its own client library, inside nginx: a folder is read, then followed from the revision that it
-- had, and whenever a watch ends the next one goes on behind it. Meanwhile routes are written and a lease is renewed. What was seen
-- goes to the file `seen`, a line of JSON each.
local etcd = require("resty.etcd")
local json = require("cjson")
local folder = ngx.config.prefix()

local function read_settings()
    local file = assert(io.open(folder .. "settings"))
    return json.decode(file:read("*a")), file:close()
end

local settings = read_settings()
local seen = assert(io.open(folder .. "seen", "a"))
seen:setvbuf("line")

local function say(what)
    seen:write(json.encode(what), "\n")
end

local function client()
    return assert(etcd.new({http_host = settings.hosts, user = settings.user, password = settings.password, timeout = 5}))
end

-- A member may be down: until one answers with success.
local function insist(ask)
    while true do
        local answer, why = ask()
        if answer and answer.status == 200 and not (answer.body and answer.body.error) then
            return answer.body
        end
        say({again = why or (answer and answer.body) or "?"})
        ngx.sleep(0.05)
    end
end

local function follow(store, from, last)
    while from.number < last do
        local read, why, connection = store:watchdir("/apisix/", {start_revision = from.revision, timeout = 5, need_cancel = true})
        local answer = read
        while answer and from.number < last do
            answer, why = read()
            for _, event in ipairs(answer and answer.result and answer.result.events or {}) do
                from = {revision = event.kv.mod_revision + 1, number = event.kv.value.number}
                say({event = from.number, revision = from.revision - 1})
            end
        end
        say({watch_ended = why or "done"})
        if connection then
            store:watchcancel(connection)
        end
        ngx.sleep(0.05)
    end
end

-- The library shuns a member for ten seconds after it has failed: the three must not die within that time.
local function write(last)
    local store = client()
    for number = 1, last do
        local route = {number = number, uri = "/" .. number, upstream = {nodes = {["127.0.0.1:80"] = 1}, type = "roundrobin"}}
        insist(function() return store:set("/apisix/routes/" .. number % 50, route) end)
        ngx.sleep(0.008)
    end
end

local function keep_lease(others)
    local store = client()
    local lease = insist(function() return store:grant(5) end).ID
    insist(function() return store:set("/server_info", {up = true}, {lease = lease}) end)
    while not others.done do
        local asked = ngx.now()
        local answer = insist(function() return store:keepalive(lease) end)
        local answered = ngx.now()
        ngx.sleep(0.5)
        if ngx.now() - asked > 2 then
            say({late_renewal = {took = answered - asked, slept = ngx.now() - answered, ttl = (answer.result or {}).TTL}})
        end
    end
    say({lease_keys = insist(function() return store:timetolive(lease, true) end).keys or "none"})
    insist(function() return store:revoke(lease) end)
    say({after_revoke = insist(function() return store:get("/server_info") end).count or "none"})
end

local function run()
    local store, others = client(), {}
    say({version = insist(function() return store:version() end)})
    insist(function() return store:set("/apisix/routes/0", {number = 0}) end)
    local all = insist(function() return store:readdir("/apisix/") end)
    say({read = #all.kvs, number = all.kvs[1].value.number})
    local lease, writer = ngx.thread.spawn(keep_lease, others), ngx.thread.spawn(write, settings.events)
    follow(store, {revision = all.header.revision + 1, number = 0}, settings.events)
    others.done = true
    ngx.thread.wait(writer)
    ngx.thread.wait(lease)
    say({done = true})
end

ngx.timer.at(0, run)
