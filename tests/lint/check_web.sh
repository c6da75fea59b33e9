#!/bin/sh
# The page's JavaScript passes eslint and tsc --checkJs, its HTML tidy, and its CSS the validator of CSSTree.
# The script of tests/ordinary passes eslint, and that of contrib/examples tsc too.
#
# It is slow, and would find the same in the tarball.
# stages: lint
# uses: node-css-tree
. "$(dirname "$0")/lib.sh"

# Only Debian's own node looks there by itself.
NODE_PATH=/usr/share/nodejs
export NODE_PATH

for tool in node eslint tsc tidy; do
    command -v "$tool" >"$scratch/which" || lint_skip "$tool is not installed"
done
[ -d "$NODE_PATH/css-tree" ] || lint_skip "node-css-tree is not installed"

# run COMMAND...: its output is a finding if it fails
run()
{
    "$@" >"$scratch/out" 2>&1 || { echo "$1 fails:" && cat "$scratch/out"; } >>"$findings"
}

run eslint --format unix --max-warnings 0 web
run eslint --format unix --max-warnings 0 --no-eslintrc --config tests/lint/eslint_node.json --ext .mjs \
    contrib/examples tests/ordinary
lint_result "eslint finds nothing"

run tsc --checkJs --skipLibCheck false --project web
run tsc --allowJs --checkJs --strict --noEmit --noImplicitReturns --noUnusedLocals --skipLibCheck \
    --target es2022 --module es2022 --typeRoots "$scratch" contrib/examples/*.mjs tests/lint/node_modules.d.ts
lint_result "tsc finds nothing"

# Scripts fill the empty elements.
run find web -name '*.html' -exec tidy -quiet -errors --drop-empty-elements no {} +
lint_result "tidy finds nothing"

# CSSTree 2.3 cannot match custom properties, var(), min(), max() and clamp(), and lacks vector-effect.
run find web -name '*.css' -exec node -e '
    const css = require("css-tree");
    for (const file of process.argv.slice(1)) {
        const report = (line, text) => {
            console.log(file + ":" + line + ": " + text);
            process.exitCode = 1;
        };
        const tree = css.parse(require("fs").readFileSync(file, "utf8"),
            { positions: true, onParseError: error => report(error.line, error.message) });
        for (const node of css.findAll(tree, node => node.type === "Declaration")) {
            const { error } = css.lexer.matchDeclaration(node);
            const isBeyond = /^--|^vector-effect:|\b(var|min|max|clamp)\(/.test(css.generate(node));
            if (error && !isBeyond)
                report(node.loc.start.line, node.property + ": " + error.message.split("\n")[0]);
        }
    }' {} +
lint_result "the CSS is valid"
lint_done
