# For check_includes.sh: prints where a file of core/replica includes a header of a higher floor, or
# names a function or variable that is defined on one.  A header may still declare such a name.

BEGIN {
    while ((getline line < floorsfile) > 0) {
        count = split(line, word, " ")
        title[++leaves] = word[1]
        for (i = 2; i <= count; i++)
            listed["core/replica/" word[i]] = leaves
    }
}

function floor_of(path, folder) {
    folder = path
    sub(/[^\/]*$/, "", folder)
    return path in listed ? listed[path] : folder in listed ? listed[folder] : leaves
}

function report(place, what, above, own) {
    print place ": " what " is on the floor \"" title[above] "\", above \"" title[own] "\""
}

# Returns the line without comments, strings and characters.
function code_of(rest, code) {
    while (1) {
        if (in_comment) {
            if (!match(rest, /\*\//))
                return code
            in_comment = 0
        } else {
            if (!match(rest, /\/\*|"([^"\\]|\\.)*"|'([^'\\]|\\.)*'/))
                return code rest
            code = code substr(rest, 1, RSTART - 1) " "
            in_comment = substr(rest, RSTART, 1) == "/"
        }
        rest = substr(rest, RSTART + RLENGTH)
    }
}

function end_declaration() {
    declared = ""
    is_static = has_value = 0
}

# Follows the declarations at file scope, to learn what a C file defines.
function parse(token) {
    if (token == "static" && depth == 0) {
        is_static = 1
    } else if (token == "(" || token == "[") {
        if (depth == 0 && declared == "")
            declared = previous
    } else if ((token == "{" || token == "=") && depth == 0) {
        if (token == "=" && declared == "")
            declared = previous
        if (!is_static && !is_header && declared != "")
            defined[declared] = here
        has_value = has_value || token == "="
    }
    depth += (token == "{") - (token == "}")
    if (depth == 0 && (token == ";" || token == "}"))
        end_declaration()
    previous = token
}

FNR == 1 {
    here = floor_of(FILENAME)
    is_header = FILENAME ~ /\.h$/
    depth = in_comment = is_continued = 0
    end_declaration()
}

/^[ \t]*#[ \t]*include[ \t]*"replica\// {
    split($0, part, "\"")
    if (floor_of("core/" part[2]) < here)
        report(FILENAME ":" FNR, part[2], floor_of("core/" part[2]), here)
}

{
    is_directive = is_continued || /^[ \t]*#/
    is_continued = is_directive && /\\$/
    code = code_of($0)
    gsub(/(\.|->)[A-Za-z_0-9]+/, " ", code)
    gsub(/(struct|enum)[ \t]+[A-Za-z_0-9]+/, " ", code)
    gsub(/[[{}(;=]/, " & ", code)
    gsub(/[^[{}(;=A-Za-z_0-9]/, " ", code)
    count = split(code, word, " ")
    for (i = 1; i <= count; i++) {
        if ((!is_header || is_directive || depth > 0 || has_value) && !((FILENAME, word[i]) in use))
            use[FILENAME, word[i]] = FNR
        if (!is_directive)
            parse(word[i])
    }
}

END {
    for (key in use) {
        split(key, part, SUBSEP)
        if (part[2] in defined && defined[part[2]] < floor_of(part[1]))
            report(part[1] ":" use[key], part[2], defined[part[2]], floor_of(part[1]))
    }
}
