# Removes indentation, and comments that have their lines to themselves, from JavaScript and CSS.
# Empty lines stay, so that a browser's line numbers are those of the source.
s/^ *//
s|^//.*||
/^\/\*/{
    :comment
    /\*\//!{
        s/.*//
        n
        b comment
    }
    /\*\/./!s/.*//
}
