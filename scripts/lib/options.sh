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

# refuse MESSAGE : ends the script for a mistake in its command line.
refuse() {
    printf '%s: %s\n' "${0##*/}" "$1" >&2
    exit 64
}

# check_options whole|count|seconds|duration NAME... : refuses a value of these options that is not of this kind.
check_options() {
    local pattern wanted name variable
    case $1 in
    whole) pattern='0|[1-9][0-9]*' wanted='a whole number' ;;
    count) pattern='[1-9][0-9]*' wanted='a count above 0' ;;
    seconds) pattern='[0-9]*\.?[0-9]+' wanted=seconds ;;
    duration) pattern='[1-9][0-9]*(\.[0-9]+)?|0?\.[1-9][0-9]*' wanted='seconds from 0.1 on' ;;
    esac
    for name in "${@:2}"; do
        variable=${name//-/_}
        [[ ${!variable} =~ ^($pattern)$ ]] || refuse "--$name needs $wanted, not $(printf %q "${!variable}")"
    done
}
