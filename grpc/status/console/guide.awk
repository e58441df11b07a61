# Converts the troubleshooting guide or the runbook to HTML at build time. It knows the Markdown that they use: headings,
# paragraphs, flat lists, tables, fenced code, code spans, bold text and links. Comments are dropped. A heading gets the
# anchor that GitHub gives it. A member serves no other page of docs/, so a link to one becomes the name of its file.

function escape(text) {
    gsub(/&/, "\\&amp;", text)
    gsub(/</, "\\&lt;", text)
    gsub(/>/, "\\&gt;", text)
    gsub(/"/, "\\&quot;", text)
    return text
}

function link(label, target,    file) {
    if (target ~ /^#/ || sub(/^runbook\.md/, "runbook", target) || sub(/^troubleshooting\.md/, "troubleshooting", target))
        return "<a href=\"" target "\">" label "</a>"
    file = target
    sub(/#.*/, "", file)
    if (target !~ /^[a-z]+:/ && !sub(/^\.\.\/\.\.\//, "", target) && !sub(/^\.\.\//, "docs/", target))
        target = "docs/guides/" target
    target = "<cite>" target "</cite>"
    return label == file ? target : label " (" target ")"
}

# Code spans are set aside first, because their text is not Markdown.
function inline(text,    spans, count, done, found, middle) {
    text = escape(text)
    for (count = 0; match(text, /`[^`]+`/); count++) {
        spans[count] = substr(text, RSTART + 1, RLENGTH - 2)
        text = substr(text, 1, RSTART - 1) "\001" substr(text, RSTART + RLENGTH)
    }
    while (match(text, /\*\*[^*]+\*\*/))
        text = substr(text, 1, RSTART - 1) "<strong>" substr(text, RSTART + 2, RLENGTH - 4) "</strong>" substr(text, RSTART + RLENGTH)
    for (done = ""; match(text, /\[[^]]+\]\([^)]+\)/);) {
        done = done substr(text, 1, RSTART - 1)
        found = substr(text, RSTART + 1, RLENGTH - 2)
        text = substr(text, RSTART + RLENGTH)
        middle = index(found, "](")
        done = done link(substr(found, 1, middle - 1), substr(found, middle + 2))
    }
    text = done text
    done = ""
    for (count = 0; (middle = index(text, "\001")) > 0; count++) {
        done = done substr(text, 1, middle - 1) "<code>" spans[count] "</code>"
        text = substr(text, middle + 1)
    }
    return done text
}

function end_text() {
    if (pending != "")
        print (block == "" ? "<p>" inline(pending) "</p>" : "<li>" inline(pending) "</li>")
    pending = ""
}

function enter(kind) {
    end_text()
    if (kind == block)
        return
    if (block != "")
        print (block == "table" ? "</table></div>" : "</" block ">")
    if (kind != "")
        print (kind == "table" ? "<div class=\"scroll\"><table>" : "<" kind ">")
    block = kind
}

!fenced && /^<!--/ { comment = 1 }
comment { comment = $0 !~ /-->/; next }

/^ *```/ {
    enter("")
    fenced = !fenced
    printf "%s", (fenced ? "<pre>" : "</pre>\n")
    next
}
fenced { print escape($0); next }

/^#+ / {
    enter("")
    level = length($1)
    title = substr($0, level + 2)
    anchor = tolower(title)
    gsub(/[^a-z0-9_ -]/, "", anchor)
    gsub(/ /, "-", anchor)
    if (seen[anchor]++)
        anchor = anchor "-" (seen[anchor] - 1)
    print "<h" level " id=\"" anchor "\">" inline(title) "</h" level ">"
    next
}

/^\|[-:| ]+$/ { next }
/^\|/ {
    tag = block == "table" ? "td" : "th"
    enter("table")
    gsub(/\\\|/, "\002")
    columns = split($0, cells, "|")
    row = ""
    for (i = 2; i < columns; i++)
        row = row "<" tag ">" inline(cells[i]) "</" tag ">"
    gsub("\002", "|", row)
    print "<tr>" row "</tr>"
    next
}

/^(-|[0-9]+\.) / {
    enter($1 == "-" ? "ul" : "ol")
    pending = substr($0, length($1) + 2)
    next
}

/^ *$/ { enter(""); next }
{ pending = pending == "" ? $0 : pending " " $0 }
END { enter("") }
