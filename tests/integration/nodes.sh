# shellcheck shell=bash
# Starts a test that is written in Python with nodes.py. To be sourced instead of lib.sh.
# shellcheck source=tests/integration/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# Debian's modules are not visible to another python3 in PATH.
python=${PYTHON:-/usr/bin/python3}

need_module() {
    "$python" -c "import $1" 2>/dev/null || skip_all "missing: python3-$1 is not installed"
}

# run_python FILE [ARGUMENT...]
run_python() {
    local ports
    need_tool "$python"
    make_work
    ports=$(free_ports 60) || give_up "no free ports"
    TEST_WORK=$work TEST_PORTS=$ports TEST_DKVD=$DKVD TEST_SRCDIR=$lib_srcdir TEST_BUILDDIR=$lib_builddir \
        PYTHONPATH=$lib_srcdir/tests/integration:$lib_srcdir/tests/page "$python" -B "$@"
}
