# shellcheck shell=bash
# The command line of a script, whose usage() prints how it is used. Sourced, never run.
#
# take_options 'keys= quick ...' "$@" : `--keys 5` leaves 5 in $keys, and `--quick` leaves 1 in $quick; a dash in
# a name is _ in the variable. With the three dots the script takes other words too, which are left in ${words[@]}.
# --help ends the script, and so does a mistake, with 64. -y is short for --yes.
take_options() {
    local known=" $1 " name variable
    shift
    words=()
    while [ $# -gt 0 ]; do
        [[ $1 != -y || $known != *' yes '* ]] || set -- --yes "${@:2}"
        name=${1#--}
        variable=${name//-/_}
        if [ "$1" = -h ] || [ "$1" = --help ]; then
            usage
            exit 0
        elif [[ $1 == --* && $known == *" $name= "* && $# -ge 2 ]]; then
            printf -v "$variable" %s "$2"
            shift
        elif [[ $1 == --* && $known == *" $name "* ]]; then
            printf -v "$variable" 1
        elif [[ $1 != -* && $known == *' ... '* ]]; then
            words+=("$1")
        else
            if [[ $1 == --* && $known == *" $name= "* ]]; then
                printf '%s: %s needs a value\n' "${0##*/}" "$1" >&2
            else
                printf '%s: unknown argument %q\n' "${0##*/}" "$1" >&2
            fi
            usage >&2
            exit 64
        fi
        shift
    done
}
words=()
